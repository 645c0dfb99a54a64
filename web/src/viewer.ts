// The person who is signed in, with the lists that belong to them.

import type { Changed, PresenceError } from '@rollcall/sdk';
import type { Me } from '@rollcall/sdk/directory';
import type { Privacy } from '@rollcall/sdk/schedule';
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import { passes, READ_AGAIN, type Connection } from './connection.js';
import { Alerts } from './people/alerts.js';
import { Contacts } from './people/contacts.js';
import type { Account } from './session.js';
import { Store } from './store.js';
import { trouble } from './ui/Notices.js';

const FAVOURITES = '/v1/me/favourites';

/** A value that several parts of the page share. It is read again like those of `useLoaded`. */
class Remote<T> extends Store<T> {
  #reads = 0;

  constructor(connection: Connection, initial: T, follows: Changed[], private readonly read: () => Promise<T>) {
    super(initial);
    for (const kind of follows) connection.changes[kind].subscribe(() => void this.refresh());
  }

  async refresh(): Promise<void> {
    const read = ++this.#reads;
    await Promise.resolve(); // changes of several kinds need one read
    if (read !== this.#reads) return;
    try {
      const value = await this.read();
      if (read === this.#reads && JSON.stringify(value) !== JSON.stringify(this.value)) this.set(value);
    } catch (err) {
      if (passes(err as PresenceError)) setTimeout(() => read === this.#reads && this.refresh(), READ_AGAIN);
    }
  }

  /** Shows the outcome of a write: the new value, or the error. */
  after(write: Promise<unknown>): Promise<void> {
    return write.then(() => this.refresh(), trouble);
  }
}

/** A list of users, which is undefined until it has been read. */
type UserList = Remote<string[] | undefined>;

export class Viewer {
  readonly self: Remote<Me>;
  readonly contacts: Contacts;
  readonly favourites: UserList;
  readonly blocked: UserList;
  readonly privacy: Remote<Privacy | undefined>;
  readonly alerts: Alerts;

  /** `accounts` are those of development mode; in production there are none. */
  constructor(private readonly connection: Connection, me: Me, readonly accounts: Account[], readonly signOut: () => Promise<void>) {
    const { client, directory, schedule, changes } = connection;
    this.self = new Remote(connection, me, ['directory'], () => directory.me());
    this.contacts = new Contacts(directory, this.self, accounts);
    this.blocked = new Remote<string[] | undefined>(connection, undefined, ['account'], () => client.api.blocked());
    // The node leaves out the favourites who have left.
    this.favourites = new Remote<string[] | undefined>(connection, undefined, ['account', 'directory'], async () => (await client.api.call<{ users: string[] }>('GET', FAVOURITES)).users);
    this.privacy = new Remote<Privacy | undefined>(connection, undefined, ['account'], () => schedule.privacy());
    this.alerts = new Alerts(client, this.contacts, me.user);
    for (const store of [this.favourites, this.blocked, changes.directory]) store.subscribe(() => this.#forgetOthers());
  }

  star(user: string, starred: boolean): Promise<void> {
    return this.favourites.after(this.connection.client.api.call(starred ? 'PUT' : 'DELETE', `${FAVOURITES}/${encodeURIComponent(user)}`));
  }

  block(user: string, blocked: boolean): Promise<void> {
    const { api } = this.connection.client;
    return this.blocked.after(blocked ? api.block(user) : api.unblock(user));
  }

  setPrivacy(change: Partial<Pick<Privacy, 'agreed' | 'lastSeen'>>): Promise<void> {
    return this.privacy.after(this.connection.schedule.setPrivacy(change));
  }

  // Removes what the browser has of people who are in none of the user's lists, and not in the directory.
  #forgetOthers(): void {
    const [starred, blocked] = [this.favourites.value, this.blocked.value];
    if (!starred || !blocked) return;
    this.contacts.keepLabels((user) => starred.includes(user) || blocked.includes(user));
    this.alerts.followNames((user) => starred.includes(user)).catch(() => {}); // the next change tries again
  }

  get me(): Me {
    return this.self.value;
  }

  get development(): boolean {
    return this.accounts.length > 0;
  }
}

/** The context has no value on a board that was opened with a key. */
export const ViewerContext = createContext<Viewer>(undefined!);
export const useViewer = (): Viewer => useContext(ViewerContext);
