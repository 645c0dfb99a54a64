// Errors and news at the foot of the page, above dialogs too.

import { useLayoutEffect, useRef } from 'preact/hooks';
import type { Failure } from '../language/errors.js';
import { failureText, t } from '../language/index.js';
import { when } from '../language/time.js';
import { Store, useStore } from '../store.js';
import { Icon } from './Icon.js';

const ERROR_TIME = 8_000; // ms
const SLOW_SAVE = 2_000; // ms; a connection can be dead long before the client knows
const MOST = 3; // notices at a time

interface Notice {
  text: string;
  error?: boolean;
}

const notices = new Store<Notice[]>([]);
const dismiss = (notice: Notice) => notices.set(notices.value.filter((other) => other !== notice));
const add = (notice: Notice) => notices.set([...notices.value.filter(({ text }) => text !== notice.text), notice].slice(-MOST));

/** Shows news until the user dismisses it. Returns a function that replaces the text if it is still shown, or removes it. */
export function announce(text: string): (replacement?: string) => void {
  const notice = { text };
  add(notice);
  return (replacement) => {
    if (replacement === undefined) return dismiss(notice);
    notice.text = replacement;
    notices.set([...notices.value]);
  };
}

/** Shows news for a while. */
export function mention(text: string): void {
  const notice = { text };
  add(notice);
  setTimeout(dismiss, ERROR_TIME, notice);
}

/** Shows an error for a while. That of an unanswered change stays, because it comes when the user may have looked away. */
export function trouble({ code, message, retryAfterMs = 0 }: Failure & { retryAfterMs?: number }): void {
  if (code === 'no_answer') return add({ text: t('changeLost'), error: true });
  const again = retryAfterMs > 60_000 ? ` ${t('tryAgainAt', { time: when(Date.now() + retryAfterMs) })}` : '';
  const notice = { text: failureText({ code, message }) + again, error: true };
  add(notice);
  setTimeout(dismiss, ERROR_TIME, notice);
}

/** Removes the errors of earlier attempts. A form calls it when the next one begins. */
export const clearTrouble = (): void => notices.set(notices.value.filter(({ error }) => !error));

/** Says that a change is not saved while it waits for the node: at once without a connection, and else if it is slow. */
export function whileSaving<T>(change: Promise<T>, connected: boolean): Promise<T> {
  const notice = { text: t('changeWaits'), error: true };
  clearTrouble();
  if (!connected) add(notice);
  const timer = connected ? setTimeout(add, SLOW_SAVE, notice) : undefined;
  return change.finally(() => {
    clearTimeout(timer);
    dismiss(notice);
  });
}

/** The places that can show notices: the page, and then each open dialog. */
const places = new Store<object[]>([]);

/** A modal dialog makes all else inert, even what is drawn above it. So each dialog has its own, and the topmost shows them. */
export function Notices() {
  const ref = useRef<HTMLDivElement>(null);
  const all = useStore(notices);
  const shown = useStore(places).at(-1) === ref ? all : [];
  useLayoutEffect(() => {
    const inDialog = !!ref.current!.closest('dialog');
    places.set(inDialog ? [...places.value, ref] : [ref, ...places.value]);
    return () => places.set(places.value.filter((place) => place !== ref));
  }, []);
  useLayoutEffect(() => {
    // Opening the popover anew puts it above a panel that was opened later.
    ref.current!.togglePopover(false);
    ref.current!.togglePopover(shown.length > 0);
  }, [all, shown.length]);
  return (
    <div class="notices" popover="manual" ref={ref}>
      {shown.map((notice) => (
        <div key={notice.text} class={notice.error ? 'trouble' : 'news'}>
          <p role="alert">{notice.text}</p>
          <button class="quiet round" aria-label={t('dismiss')} onClick={() => dismiss(notice)}><Icon name="close" /></button>
        </div>
      ))}
    </div>
  );
}
