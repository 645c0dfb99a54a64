// Changes that an operator starts: one at a time, and with the reason if they fail.

import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { Dialog } from '../ui/Dialog.js';
import { inWords } from './api.js';
import { Problem } from './parts.js';

export function useAction() {
  const [busy, setBusy] = useState(false);
  const [problem, setProblem] = useState('');
  const run = (act: () => Promise<unknown>) => {
    if (busy) return;
    setBusy(true);
    setProblem('');
    new Promise((resolve) => resolve(act())) // act may throw
      .catch((error: Error) => setProblem(inWords(error)))
      .finally(() => setBusy(false));
  };
  /** Returns a form's handler. */
  const submit = (act: (fields: FormData) => Promise<unknown>) => (event: Event) => {
    event.preventDefault();
    run(() => act(new FormData(event.currentTarget as HTMLFormElement)));
  };
  return { busy, problem: problem && <Problem>{problem}</Problem>, run, submit };
}

interface ConfirmProps<T> {
  title: string;
  verb: string;
  /** The action takes nothing away. */
  harmless?: boolean;
  act: (fields: FormData) => Promise<T>;
  /** Is called without an outcome if the operator cancels. */
  onEnd: (outcome?: T) => void;
  children: ComponentChildren;
}

export function Confirm<T>({ title, verb, harmless, act, onEnd, children }: ConfirmProps<T>) {
  const { busy, problem, submit } = useAction();
  return (
    <Dialog id="confirm" title={title} onClose={() => onEnd()}>
      <form class="stack" onSubmit={submit((fields) => act(fields).then(onEnd))}>
        {children}
        {problem}
        <div class="actions">
          <button type="button" onClick={() => onEnd()}>
            Cancel
          </button>
          <button class={harmless ? 'primary' : 'primary danger'} aria-disabled={busy}>
            {verb}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** A button that opens a Confirm. It also ends after a cancel, because an attempt without an answer may have had an effect. */
export function ConfirmButton<T>({ label, onEnd, ...dialog }: ConfirmProps<T> & { label: string }) {
  const [open, setOpen] = useState(false);
  const end = (outcome?: T) => {
    setOpen(false);
    onEnd(outcome);
  };
  return (
    <>
      <button class={dialog.harmless ? undefined : 'danger'} aria-haspopup="dialog" onClick={() => setOpen(true)}>
        {label}…
      </button>
      {open && <Confirm {...dialog} onEnd={end} />}
    </>
  );
}
