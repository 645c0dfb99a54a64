// Finds the names of users. Those whom the directory does not list have the name under which they were added or last
// listed in this browser, because a node stores no names outside of the directory.

import type { Directory, Me, Person } from '@rollcall/sdk/directory';
import { t } from '../language/index.js';
import type { Account } from '../session.js';
import { SavedStore } from '../store.js';

/** Reports whether a user belongs to another organisation. */
export const isExternal = (user: string): boolean => user.includes('/');

export class Contacts {
  /** The other accounts of development mode. */
  readonly accounts: (Person & { login: string })[];
  #names: SavedStore<Record<string, string>>;

  constructor(private readonly directory: Directory, private readonly me: Me, accounts: Account[]) {
    this.#names = new SavedStore(`names.${me.user}`, {});
    this.accounts = accounts
      .map(({ login, id, tenant, name, title }) => ({ login, name, title, user: `${tenant === me.tenant ? '' : `${tenant}/`}8:orgid:${id}` }))
      .filter(({ user }) => user !== me.user);
  }

  remember({ user, name }: Person): void {
    if (this.#names.value[user] !== name) this.#names.set({ ...this.#names.value, [user]: name });
  }

  /** Returns a person for each user, in the order of their names. */
  async lookUp(users: string[]): Promise<Person[]> {
    const own = this.me.directory ? users.filter((user) => !isExternal(user)) : [];
    const listed = new Map((await this.directory.lookUp(own)).map((person) => [person.user, person]));
    for (const person of listed.values()) this.remember(person);
    return users.map((user) => listed.get(user) ?? this.#unlisted(user)).sort((a, b) => a.name.localeCompare(b.name));
  }

  #unlisted(user: string): Person {
    return this.accounts.find((account) => account.user === user) ?? { user, name: String(this.#names.value[user] ?? t('unnamed', { id: user.slice(-6) })) };
  }
}
