// The kernel of a hung node keeps its connections open, so the client asks the node itself. All times are in ms.

// These two and the first back-off add up to less than 10 s.
const PING_AFTER = 5_000;
const SHORTEST_WAIT = 3_000;
// A node may send updates and hear nothing. These two apply while frames arrive that are no replies. They add up to less
// than the 28 s after which the node shows the device as gone.
const PING_AFTER_REPLY = 10_000;
const DEAF_WAIT = 12_000;
const LONGEST_WAIT = 45_000;
const FACTOR = 4; // of the wait for a pong to the slowest recent one: a busy or distant node keeps its clients
const MEMORY = 60_000; // for which a slow pong extends the wait

/** Decides when the node of one connection is pinged, and when it is given up. */
export class Liveness {
  heard = 0;
  /** When the unanswered ping was sent. */
  pinged?: number;
  #replied = 0;
  #slowest = 0;
  #slowestAt = 0;

  /** Notes a frame. Any reply to a frame of the client counts as the pong. */
  hear(reply: boolean): void {
    const now = (this.heard = Date.now());
    if (!reply) return;
    const took = now - (this.pinged ?? now);
    if (took > this.#recent(now)) [this.#slowest, this.#slowestAt] = [took, now];
    this.#replied = now;
    this.pinged = undefined;
  }

  /** When the next ping is due, or when the node is given up if one is unanswered. */
  get due(): number {
    const { heard, pinged } = this;
    if (pinged === undefined) return Math.min(heard + PING_AFTER, this.#replied + PING_AFTER_REPLY);
    const wait = Math.min(Math.max(SHORTEST_WAIT, FACTOR * this.#recent(pinged)), LONGEST_WAIT);
    return Math.min(Math.max(pinged, heard + PING_AFTER) + wait, pinged + Math.max(DEAF_WAIT, wait));
  }

  #recent(now: number): number {
    return now - this.#slowestAt < MEMORY ? this.#slowest : 0;
  }
}
