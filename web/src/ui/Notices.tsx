// Errors and news at the foot of the page, above dialogs too.

import { useLayoutEffect, useRef } from 'preact/hooks';
import { t, type TextName } from '../language/index.js';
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

/** Shows news until the user dismisses it. Returns a function that replaces the text if it is still shown. */
export function announce(text: string): (replacement: string) => void {
  const notice = { text };
  add(notice);
  return (replacement) => {
    if (!notices.value.includes(notice)) return;
    dismiss(notice);
    add({ text: replacement });
  };
}

const causes: Record<string, TextName | undefined> = {
  rate_limited: 'causeRate', forbidden: 'causeRights', bad_note: 'causeNote', bad_duration: 'causeTime',
  overloaded: 'causeBusy', timeout: 'causeBusy', moved: 'causeBusy', closing: 'causeBusy',
};

/** Returns the cause of an error in the page's language. One without a code is the page's own. */
export const reasonOf = ({ code, message }: { code?: string; message: string }): string => (code ? t(causes[code] ?? 'causeOther', { detail: message }) : message);

/** Shows news for a while. */
export function mention(text: string): void {
  const notice = { text };
  add(notice);
  setTimeout(dismiss, ERROR_TIME, notice);
}

/** Shows an error for a while. That of an unanswered change stays, because it comes when the user may have looked away. */
export function trouble({ code, message, retryAfterMs = 0 }: { code?: string; message: string; retryAfterMs?: number }): void {
  if (code === 'no_answer') return add({ text: t('changeLost'), error: true });
  const again = retryAfterMs > 60_000 ? ` ${t('tryAgainAt', { time: when(Date.now() + retryAfterMs) })}` : '';
  const notice = { text: t('failed', { reason: reasonOf({ code, message }) }) + again, error: true };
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

export function Notices() {
  const shown = useStore(notices);
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    // Opening the popover anew puts it above a dialog that was opened later.
    ref.current!.togglePopover(false);
    ref.current!.togglePopover(shown.length > 0);
  }, [shown]);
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
