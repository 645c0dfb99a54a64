// The view and the person on display. They are in the address's fragment, so that a link leads to them.

import { Store } from '../store.js';

export interface Place {
  view: string;
  /** A user's full id, which begins with the tenant. */
  user?: string;
  /** A part of the view. */
  section?: string;
  tenant?: string;
  /** The search and the page in the list of people. */
  text?: string;
  page?: string;
}

function current(): Place {
  const [view = '', query] = location.hash.slice(1).split('?');
  const { user, section, tenant, text, page } = Object.fromEntries(new URLSearchParams(query));
  return { view, section, tenant, text, page, user: user?.includes('/') ? user : undefined };
}

export const place = new Store(current());
addEventListener('hashchange', () => place.set(current()));

/** Returns the link to the diagnosis of a person's presence, or without a user to its search. */
export const linkToPerson = (user?: string): string => `#people?${new URLSearchParams(user ? { user } : { section: 'lookup' })}`;

export const linkToPeople = (tenant: string, text = '', page = 1): string =>
  `#people?${new URLSearchParams({ tenant, ...(text && { text }), ...(page > 1 && { page: String(page) }) })}`;

/** The link to the list of people as it was last shown, and the person who was opened from it. */
export const lastList: { link?: string; opened?: string } = {};

export const linkToEntry = (user: string): string => `#people?${new URLSearchParams({ section: 'entry', user })}`;

export const linkToSection = (section: string, tenant = place.value.tenant): string => `#organisation?${new URLSearchParams(tenant ? { section, tenant } : { section })}`;
