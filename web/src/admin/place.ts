// The view and the person on display. They are in the address's fragment, so that a link leads to them.

import { Store } from '../store.js';

export interface Place {
  view: string;
  /** A user's full id, which begins with the tenant. */
  user?: string;
  /** A part of the view. */
  section?: string;
  tenant?: string;
}

function current(): Place {
  const [view = '', query] = location.hash.slice(1).split('?');
  const { user, section, tenant } = Object.fromEntries(new URLSearchParams(query));
  return { view, section, tenant, user: user?.includes('/') ? user : undefined };
}

export const place = new Store(current());
addEventListener('hashchange', () => place.set(current()));

/** Returns the link to the diagnosis of a person's presence, or without a user to its search. */
export const linkToPerson = (user?: string): string => `#people?${new URLSearchParams(user ? { user } : { section: 'lookup' })}`;

export const linkToEntry = (user: string): string => `#people?${new URLSearchParams({ section: 'entry', user })}`;

export const linkToSection = (section: string, tenant = place.value.tenant): string => `#organisation?${new URLSearchParams(tenant ? { section, tenant } : { section })}`;
