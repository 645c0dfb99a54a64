// What an endpoint is to watch, and what the node has been told of it. The difference goes out in parts, one at a time, and
// the whole list again where the node may have another one.

import type { Done } from './protocol.js';
import { parts } from './users.js';

const USERS = 200; // in one frame
const CHARACTERS = 12_000; // of the 16 KiB that a frame may have

export interface Change {
  add: string[];
  remove: string[];
  replace: boolean;
}

export class Watching {
  #wanted = new Set<string>();
  #told = new Set<string>();
  #whole = true; // the node's list is not known
  #under?: Change;
  #settled = false; // the lists were the same when they were compared last; `next` is asked after every frame

  get wanted(): ReadonlySet<string> {
    return this.#wanted;
  }

  /** Reports whether the node watches the user for this endpoint, or is about to. */
  covers(user: string): boolean {
    return this.#wanted.has(user) || this.#told.has(user);
  }

  want(users: Iterable<string>): void {
    this.#settled = false;
    for (const user of users) this.#wanted.add(user);
  }

  drop(users: Iterable<string>): void {
    this.#settled = false;
    for (const user of users) this.#wanted.delete(user);
  }

  /** The node's list may be another one: after a new session, or an answer that never came. */
  restart(): void {
    this.#whole = true;
    this.#settled = false;
    this.#under = undefined;
  }

  /** The next change to send; undefined while one is on its way, or none is needed. */
  next(): Change | undefined {
    if (this.#under || this.#settled) return undefined;
    if (this.#whole) this.#told.clear();
    const add = parts([...this.#wanted].filter((user) => !this.#told.has(user)), USERS, CHARACTERS)[0] ?? [];
    const remove = parts([...this.#told].filter((user) => !this.#wanted.has(user)), USERS, CHARACTERS - add.join().length - 3 * add.length)[0] ?? [];
    this.#settled = !this.#whole && !add.length && !remove.length;
    if (this.#settled) return undefined;
    this.#under = { add, remove, replace: this.#whole };
    return this.#under;
  }

  /** The node has taken the change. Users for whom it had no room are dropped. */
  done({ refused = [] }: Done): void {
    const { add = [], remove = [] } = this.#under ?? {};
    this.#under = undefined;
    this.#whole = false;
    for (const user of add) this.#told.add(user);
    for (const user of [...remove, ...refused]) this.#told.delete(user);
    this.drop(refused);
  }

  /** The node has refused the change. Drops and returns the users whom it names as the cause, or else all who were to be added. */
  failed(named: string[] = []): string[] {
    const { add = [] } = this.#under ?? {};
    const causes = add.filter((user) => named.includes(user));
    if (causes.length) this.#under = undefined; // the node's list is unchanged
    else this.restart();
    const dropped = causes.length ? causes : add;
    this.drop(dropped);
    return dropped;
  }
}
