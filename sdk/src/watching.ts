// Tracks the users that an endpoint should watch and the list that the node has. The difference is sent in parts, one
// at a time. If the node's list is uncertain, the whole list is sent again.

import type { Done } from './protocol.js';
import { parts } from './users.js';

const USERS = 200; // maximum users in one frame
const CHARACTERS = 12_000; // maximum size of the ids in one frame, which may have 16 KiB in total

export interface Change {
  add: string[];
  remove: string[];
  replace: boolean;
}

export class Watching {
  #wanted = new Set<string>();
  #told = new Set<string>();
  #unsure = new Set<string>(); // users whom the node may or may not have, since no answer confirms the list of a hello
  #whole = true; // the node's list is unknown, so the next change must replace it
  #under?: Change;
  #settled = false; // the lists were equal at the last comparison; cached because `next` runs after every frame

  get wanted(): ReadonlySet<string> {
    return this.#wanted;
  }

  /** Reports whether the node watches the user for this endpoint, or is about to. */
  covers(user: string): boolean {
    return this.#wanted.has(user) || this.#told.has(user) || this.#unsure.has(user);
  }

  want(users: Iterable<string>): void {
    this.#settled = false;
    for (const user of users) this.#wanted.add(user);
  }

  drop(users: Iterable<string>): void {
    this.#settled = false;
    for (const user of users) this.#wanted.delete(user);
  }

  /** Marks the node's list as unknown, after a new session or a lost answer. */
  restart(): void {
    this.#whole = true;
    this.#settled = false;
    this.#under = undefined;
  }

  /** Returns the whole list for a hello, which a node of 1.1.0 ignores. */
  forHello(): string[] {
    for (const user of this.#told) if (!this.#wanted.has(user)) this.#doubt(user);
    for (const user of this.#wanted) if (!this.#told.has(user)) this.#doubt(user);
    this.#under = undefined;
    return [...this.#wanted];
  }

  /** Called when the node has taken the list of a hello. */
  taken(users: string[]): void {
    this.#told = new Set(users);
    this.#whole = this.#settled = false;
    for (const user of users) this.#unsure.delete(user);
  }

  /** Has the users of a hello added again, which changes nothing if the node has them, but gets an answer. */
  confirm(): void {
    this.#told.forEach((user) => this.#doubt(user));
    this.#whole = false;
  }

  #doubt(user: string): void {
    this.#told.delete(user);
    this.#unsure.add(user);
    this.#settled = false;
  }

  /** Returns the next change to send, or undefined if one is in flight or none is needed. */
  next(): Change | undefined {
    if (this.#under || this.#settled) return undefined;
    if (this.#whole) [this.#told, this.#unsure].forEach((users) => users.clear());
    const add = parts([...this.#wanted].filter((user) => !this.#told.has(user)), USERS, CHARACTERS)[0] ?? [];
    const remove = parts([...this.#told, ...this.#unsure].filter((user) => !this.#wanted.has(user)), USERS, CHARACTERS - add.join().length - 3 * add.length)[0] ?? [];
    this.#settled = !this.#whole && !add.length && !remove.length;
    if (this.#settled) return undefined;
    this.#under = { add, remove, replace: this.#whole };
    return this.#under;
  }

  /** Called when the node has accepted the change. Users for whom it had no room are dropped. */
  done({ refused = [] }: Done): void {
    const { add = [], remove = [] } = this.#under ?? {};
    this.#under = undefined;
    this.#whole = false;
    for (const user of add) this.#told.add(user);
    for (const user of [...remove, ...refused]) this.#told.delete(user);
    for (const user of [...add, ...remove]) this.#unsure.delete(user);
    this.drop(refused);
  }

  /**
   * Called when the node has refused the change. Drops and returns the users named in the error, or else all users
   * being added.
   */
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
