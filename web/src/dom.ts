// Small steps on the page's elements, and its one place for what went wrong.

import { write } from '../../sdk/src/elements/dom.js';

export { h, write } from '../../sdk/src/elements/dom.js';

const TROUBLE_TIME = 8_000; // ms

export function $<E extends HTMLElement = HTMLElement>(id: string): E {
  return document.getElementById(id) as E;
}

export const timeOfDay = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' }).format;

let timer: ReturnType<typeof setTimeout> | undefined;

/** Shows an error for a while, above dialogs too. */
export function trouble({ message, retryAfterMs }: { message: string; retryAfterMs?: number }): void {
  const again = retryAfterMs ? ` Try again at ${timeOfDay(Date.now() + retryAfterMs)}.` : '';
  $('trouble').togglePopover(true);
  write($('trouble'), `${message.charAt(0).toUpperCase()}${message.slice(1)}.${again}`);
  clearTimeout(timer);
  timer = setTimeout(() => $('trouble').togglePopover(false), TROUBLE_TIME);
}

/** The address of this page as somebody else, or as nobody. */
export function pageAs(login?: string): string {
  const url = new URL(location.href);
  if (login) url.searchParams.set('as', login);
  else url.searchParams.delete('as');
  return url.href;
}
