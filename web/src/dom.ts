// Small DOM functions, and the page's error display.

import type { Shown } from '@rollcall/sdk/elements';
import { h, write } from '../../sdk/src/elements/dom.js';

export { h, write } from '../../sdk/src/elements/dom.js';

const TROUBLE_TIME = 8_000; // ms

export function $<E extends HTMLElement = HTMLElement>(id: string): E {
  return document.getElementById(id) as E;
}

export const timeOfDay = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' }).format;

const dayOf = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' }).format;

/** Formats a time of day, adding the date unless it is today. */
export function moment(at: string | number): string {
  const date = new Date(at);
  return date.toDateString() === new Date().toDateString() ? timeOfDay(date) : `${dayOf(date)}, ${timeOfDay(date)}`;
}

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

/** Returns a presence icon that is hidden from screen readers, for use next to its status text. */
export function signOf(presence: Shown): HTMLElement {
  return Object.assign(h('presence-badge', { 'aria-hidden': 'true' }), { presence });
}

let timer: ReturnType<typeof setTimeout> | undefined;

/** Shows an error for a while, above dialogs too. */
export function trouble({ message, retryAfterMs }: { message: string; retryAfterMs?: number }): void {
  const again = retryAfterMs ? ` Try again at ${timeOfDay(Date.now() + retryAfterMs)}.` : '';
  $('trouble').togglePopover(true);
  write($('trouble'), `${capital(message)}.${again}`);
  clearTimeout(timer);
  timer = setTimeout(() => $('trouble').togglePopover(false), TROUBLE_TIME);
}

/** Returns this page's URL for another user, or for no user. */
export function pageAs(login?: string): string {
  const url = new URL(location.href);
  if (login) url.searchParams.set('as', login);
  else url.searchParams.delete('as');
  return url.href;
}
