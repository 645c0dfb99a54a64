// Finds the names of users. The browser stores none of the directory's, only those that the user has typed for people
// whom it does not list.

import type { Directory, Me, Person } from '@rollcall/sdk/directory';
import { t } from '../language/index.js';
import type { Account } from '../session.js';
import { SavedStore, takeSaved, type Store } from '../store.js';

/** Reports whether a user belongs to another organisation. */
export const isExternal = (user: string): boolean => user.includes('/');

export interface Contact extends Person {
  /** The name is not from the directory. */
  unlisted?: true;
  /** Nobody has given a name, so it is made from the id. */
  nameless?: true;
}

type Labels = Record<string, string>;

export class Contacts {
  /** The other accounts of development mode. */
  readonly accounts: (Contact & { login: string })[];
  readonly labels: SavedStore<Labels>;

  constructor(private readonly directory: Directory, private readonly self: Store<Me>, accounts: Account[]) {
    const me = self.value;
    this.labels = new SavedStore(`labels.${me.user}`, {});
    this.accounts = accounts
      .map(({ login, id, tenant, name, title }) => ({ login, name, title, unlisted: true as const, user: `${tenant === me.tenant ? '' : `${tenant}/`}8:orgid:${id}` }))
      .filter(({ user }) => user !== me.user);
    // Release 1.1.0 stored the directory's names together with the typed ones.
    for (const [user, name] of Object.entries(takeSaved<Labels>(`names.${me.user}`, {}))) {
      if (!me.directory || isExternal(user)) this.label(user, name);
    }
  }

  label(user: string, name: string): void {
    this.labels.set({ ...this.labels.value, [user]: name });
  }

  /** Removes the typed names of the users who fail a test. */
  keepLabels(test: (user: string) => boolean): void {
    const all = Object.entries(this.labels.value);
    const kept = all.filter(([user]) => test(user));
    if (kept.length < all.length) this.labels.set(Object.fromEntries(kept));
  }

  /** Returns a person for each user, in the order of their names. */
  async lookUp(users: string[]): Promise<Contact[]> {
    const own = this.self.value.directory ? users.filter((user) => !isExternal(user)) : [];
    const listed = new Map((await this.directory.lookUp(own)).map((person) => [person.user, person]));
    this.keepLabels((user) => !listed.has(user));
    return users.map((user) => listed.get(user) ?? this.#unlisted(user)).sort((a, b) => a.name.localeCompare(b.name));
  }

  #unlisted(user: string): Contact {
    const label = this.labels.value[user];
    const known = this.accounts.find((account) => account.user === user) ?? (label && { user, name: String(label), unlisted: true as const });
    return known || { user, name: t('unnamed', { id: user.slice(-6) }), unlisted: true, nameless: true };
  }
}
