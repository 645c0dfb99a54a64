// Chooses where and when to connect, from the cluster's addresses, the hint of a node that shuts down, and the
// back-off.

import { PresenceError } from './errors.js';
import { withOwnPlace } from './place.js';

const FIRST_WAIT = 1_000;
const LONGEST_WAIT = 30_000;
const CHANGED = 30_000; // ms for which nodes may disagree about which of two connections is the newer one
const NO_PATH = /^(undefined|null|localhost|[\w-]+\.[^/]*)(\/|$)/; // an unset variable, or a host without its scheme

/**
 * The highest count of tries while no node serves. The back-off then stays at 8 s, so that the client is current within
 * 15 s after the nodes are back, and within the grace period that begins then.
 */
export const OUTAGE_TRIES = 3;

/** Reports whether a connection or an attempt has failed in the network, at a proxy, or at a node that does not serve. */
export const isOutage = (code: string) => ['no_answer', 'going_away', 'moved'].includes(code);

/** Returns the ms to wait after `tries` failed attempts in a row: a random time of up to 1, 2, 4 .. 30 s. */
export function backoff(tries: number, random = Math.random): number {
  return random() * Math.min(LONGEST_WAIT, FIRST_WAIT * 2 ** Math.min(tries, 5));
}

export class Servers {
  #all: string[];
  #stay: boolean;
  #turn = 0;
  #hinted?: string;
  #hint?: { url?: string; delay: number };
  #notBefore = new Map<string, number>();
  #changedAt = -Infinity;
  #down = 0; // the addresses at which no node has served since the last back-off

  /** With `stay`, a hint to an address outside the list is ignored. */
  constructor(servers: string | readonly string[], stay = false) {
    this.#stay = stay;
    this.#all = [...new Set([servers].flat().map(address))];
    if (!this.#all.length) throw new PresenceError({ code: 'bad_option', message: 'server must be an address' });
  }

  get present(): string {
    return this.#hinted ?? this.#all[this.#turn]!;
  }

  /** The number of addresses that may be tried. */
  get count(): number {
    return this.#all.length + (this.#hinted ? 1 : 0);
  }

  /** Returns an independent list that begins at the present address. */
  copy(): Servers {
    const copy = new Servers(this.#all, this.#stay);
    copy.use(this.present);
    return copy;
  }

  /** Moves to an address that is known to work. */
  use(server: string): void {
    const known = this.#all.indexOf(server);
    this.#hinted = known < 0 ? server : undefined;
    if (known >= 0) this.#turn = known;
  }

  /** Moves on from an address that did not answer. Requests that fail together move on only once. */
  failed(server: string): void {
    if (server === this.present) this.next(0);
  }

  get changedLately(): boolean {
    return Date.now() - this.#changedAt < CHANGED;
  }

  /**
   * Records the hint of a node that is shutting down. A hint from https to http is ignored, since it would expose the
   * token.
   */
  goingAway(url: string | undefined, delay = 0): void {
    let to: string | undefined;
    try {
      to = url && withOwnPlace(address(url), this.present);
    } catch {
      // An invalid address is treated as no address.
    }
    if (to && this.present.startsWith('https:') && !to.startsWith('https:')) to = undefined;
    if (to && this.#stay && !this.#all.includes(to)) to = undefined;
    this.#hint = { url: to, delay: Math.min(Math.max(Number(delay) || 0, 0), LONGEST_WAIT) };
  }

  /**
   * Records how an attempt has ended, and reports whether the next address is tried without a back-off. While no node
   * serves, the client tries all addresses and only then waits. A wait after each would multiply the time until it finds
   * the one node that is back.
   */
  roundGoesOn(nobodyServed: boolean): boolean {
    const goesOn = nobodyServed && !this.#hint && this.#down + 1 < this.#all.length;
    this.#down = goesOn ? this.#down + 1 : 0;
    return goesOn;
  }

  /**
   * Chooses the next address and returns the ms to wait before connecting. `waitMs` is the delay that the current node
   * has asked for. `works` keeps the current node, which has ended a connection only because of its token.
   */
  next(tries: number, waitMs = 0, works = false): number {
    const before = this.present;
    const hint = this.#hint;
    this.#hint = undefined;
    let wait = hint?.delay ?? 0;
    if (this.#down === 0 && (!hint || tries > 0)) wait += backoff(tries);
    if (hint?.url) this.use(hint.url);
    else if (works) wait += waitMs;
    else {
      this.#notBefore.set(before, Date.now() + waitMs);
      this.#hinted = undefined;
      wait += this.#rotate();
    }
    if (this.present !== before) this.#changedAt = Date.now();
    return wait;
  }

  // Moves to the next address that may be tried now, or else the one that may be tried soonest. Returns the ms to wait
  // for it.
  #rotate(): number {
    const now = Date.now();
    const rest = (i: number) => Math.max(0, (this.#notBefore.get(this.#all[i]!) ?? 0) - now);
    const order = this.#all.map((_, i) => (this.#turn + 1 + i) % this.#all.length);
    this.#turn = order.reduce((best, i) => (rest(i) < rest(best) ? i : best));
    return rest(this.#turn);
  }
}

function address(server: string): string {
  const here = typeof location === 'object' && location.href.startsWith('http') ? location.href : undefined;
  let url: URL | undefined;
  try {
    url = new URL(server, here);
  } catch {
    // The invalid URL is reported below.
  }
  if (!url || NO_PATH.test(server) || !/^https?:$/.test(url.protocol) || url.search || url.hash) {
    throw new PresenceError({ code: 'bad_option', message: `server must be an address such as https://presence.example.com, not "${server}"` });
  }
  return url.href.replace(/\/+$/, '');
}
