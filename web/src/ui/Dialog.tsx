// A modal dialog, open for as long as it is rendered. A click beside it closes it, until something is entered.

import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';
import { t } from '../language/index.js';
import { Icon } from './Icon.js';
import { Notices } from './Notices.js';

interface Props {
  id: string;
  title: string;
  /** What stands between the title and the button that closes the dialog. */
  tools?: ComponentChildren;
  onClose(): void;
  children: ComponentChildren;
}

export function Dialog({ id, title, tools, onClose, children }: Props) {
  const ref = useRef<HTMLDialogElement>(null);
  const heading = useId();
  useLayoutEffect(() => {
    const dialog = ref.current!;
    dialog.setAttribute('closedby', 'any');
    dialog.showModal();
    return () => dialog.close(); // returns the focus to where it was
  }, []);
  const keepInput = () => ref.current!.setAttribute('closedby', 'closerequest');
  return (
    <dialog ref={ref} id={id} class="card sheet" aria-labelledby={heading} onInput={keepInput} onClose={() => ref.current && onClose()}>
      <div class="title">
        <h2 id={heading} dir="auto">{title}</h2>
        {tools}
        <button class="quiet round" aria-label={t('close')} autofocus onClick={() => ref.current!.close()}><Icon name="close" /></button>
      </div>
      {children}
      <Notices />
    </dialog>
  );
}
