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

  /** The node has it; returns the users who are no longer watched. Refused users are dropped. */
  done({ refused = [] }: Done): string[] {
    const { add = [], remove = [] } = this.#under ?? {};
    this.#under = undefined;
    this.#whole = false;
    for (const user of add) this.#told.add(user);
    for (const user of [...remove, ...refused]) this.#told.delete(user);
    this.drop(refused);
    return remove;
  }

  /** The node did not take it: the users who were to be added are dropped. */
  failed(): string[] {
    const { add = [] } = this.#under ?? {};
    this.restart();
    this.drop(add);
    return add;
  }
}
