// Maps watched users to their ids. A connection watches only by id, and only a node can resolve a name to an id.

import type { Api, UserId } from './api.js';
import { errorOf, type PresenceError } from './errors.js';
import { backoff } from './servers.js';
import { badId, isId, spelled } from './users.js';

interface Listener {
  /** Called with the ids that a lookup has returned. */
  found(ids: string[]): void;
  /** Called with the looked-up users that were given by name. */
  named(names: string[]): void;
  error(err: PresenceError): void;
}

export class Ids {
  #api: Api;
  #on: Listener;
  #known = new Map<string, UserId>();
  #users = new Map<string, Set<string>>(); // for each id, the forms in which the app refers to the user
  #missing = new Set<string>();
  #home?: string;
  #online = false;
  #asking = false;
  #tries = 0;
  #timer?: ReturnType<typeof setTimeout>;

  constructor(api: Api, on: Listener) {
    this.#api = api;
    this.#on = on;
  }

  get all(): string[] {
    return [...this.#users.keys()];
  }

  /** Returns each form in which the app refers to the user with this id, paired with the user's name. */
  usersOf(id: string): [user: string, userName?: string][] {
    return [...(this.#users.get(id) ?? [])].map((user) => [user, this.#known.get(user)!.userName]);
  }

  /** Adds users and returns the ids that are known without a lookup. The others are passed to `found` later. */
  add(users: Iterable<string>): string[] {
    const ids: string[] = [];
    for (const user of users) {
      if (isId(user) && (this.#home !== undefined || !user.includes('/'))) ids.push(this.#set(user, { user: spelled(user, this.#home) }));
      else this.#missing.add(user);
    }
    void this.#ask();
    return ids;
  }

  /** Removes users and returns the ids that are no longer needed. */
  remove(users: Iterable<string>): string[] {
    return [...users].flatMap((user) => {
      const id = this.#known.get(user)?.user ?? '';
      this.#missing.delete(user);
      this.#known.delete(user);
      const others = this.#users.get(id);
      return others?.delete(user) && !others.size && this.#users.delete(id) ? [id] : [];
    });
  }

  /**
   * Called when the client has connected as a user of the tenant `home`. Returns the ids that could not be resolved
   * without the tenant.
   */
  online(home = ''): string[] {
    if (this.#online) return [];
    this.#online = true;
    this.#home = home;
    return this.add([...this.#missing]);
  }

  offline(): void {
    this.#online = false;
    clearTimeout(this.#timer);
  }

  #set(user: string, id: UserId): string {
    this.#missing.delete(user);
    this.#known.set(user, id);
    this.#users.set(id.user, (this.#users.get(id.user) ?? new Set<string>()).add(user));
    return id.user;
  }

  // Looks up the missing ids, one request at a time. Names added in the meantime go into the next request.
  async #ask(): Promise<void> {
    if (this.#asking || !this.#online || !this.#missing.size) return;
    const users = [...this.#missing];
    this.#asking = true;
    clearTimeout(this.#timer);
    const answer = await this.#api.ids(users).catch((err) => errorOf(err, 'no_answer'));
    this.#asking = false;
    if (Array.isArray(answer)) {
      this.#tries = 0;
      const invisible = users.filter((user, i) => !answer[i]!.user && this.#missing.delete(user)); // the node returns no id for a blank name
      if (invisible.length) this.#on.error(badId(invisible));
      this.#on.found(users.flatMap((user, i) => (this.#missing.has(user) ? this.#set(user, answer[i]!) : [])));
      this.#on.named(users.filter((_, i) => answer[i]!.userName));
      return this.#ask();
    }
    if (answer.code === 'bad_id') (answer.users ?? users).forEach((user) => this.#missing.delete(user));
    if (!this.#online) return;
    this.#timer = setTimeout(() => this.#ask(), Math.max(answer.retryAfterMs ?? 0, backoff(this.#tries++)));
    this.#on.error(answer);
  }
}
