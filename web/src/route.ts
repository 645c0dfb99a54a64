// The part of the page's state that is in the URL's fragment, which browsers never send to a server.

import { Store } from './store.js';

const read = () => new URLSearchParams(location.hash.slice(1));

export const route = new Store(read());
addEventListener('hashchange', () => route.set(read()));

/** Returns a fragment such as `#board&team=ID`. An empty value stands for the name alone, and undefined is left out. */
export function fragment(fields: Record<string, string | undefined>): string {
  return `#${Object.entries(fields).flatMap(([name, value]) => (value === undefined ? [] : value ? `${name}=${encodeURIComponent(value)}` : name)).join('&')}`;
}

/** Returns this page's URL for another development account, or for none. */
export function pageAs(login?: string): string {
  return new URL(login ? `?as=${encodeURIComponent(login)}` : '.', location.href).href;
}
