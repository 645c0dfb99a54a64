// Detects a hung node. Its kernel keeps the TCP connection open, so the client has to ping. All times are in ms.

// These two and the first back-off add up to less than 10 s. The node may announce another time than the first.
const PING_AFTER = 5_000;
const SHORTEST_WAIT = 3_000;
// A node may send updates without receiving anything. These two limits apply while frames arrive but replies do not.
// They add up to less than the 28 s after which the node shows the device as gone.
const PING_AFTER_REPLY = 10_000;
const DEAF_WAIT = 12_000;
const LONGEST_PING_AFTER = 15_000; // adds up with DEAF_WAIT to less than 28 s too
const LONGEST_WAIT = 45_000;
const FACTOR = 4; // wait this many times as long as the slowest recent pong took, so a busy or distant node keeps its clients
const MEMORY = 60_000; // how long a slow pong keeps extending the wait

/** Decides when to ping the node of one connection, and when to give up on it. */
export class Liveness {
  heard = 0;
  /** When the unanswered ping was sent. */
  pinged?: number;
  /** The intervals from the node's welcome. */
  announced: { pingAfterMs?: number; idlePingAfterMs?: number } = {};
  #replied = 0;
  #slowest = 0;
  #slowestAt = 0;

  /** Records a received frame. Any reply to a frame of the client counts as a pong. */
  hear(reply: boolean): void {
    const now = (this.heard = Date.now());
    if (!reply) return;
    const took = now - (this.pinged ?? now);
    if (took > this.#recent(now)) [this.#slowest, this.#slowestAt] = [took, now];
    this.#replied = now;
    this.pinged = undefined;
  }

  /** Returns the time of the next ping or, if a ping is unanswered, the time at which to give up. */
  due(unseen: boolean): number {
    const { heard, pinged, announced } = this;
    const after = Math.min((unseen ? announced.idlePingAfterMs : announced.pingAfterMs) || PING_AFTER, LONGEST_PING_AFTER);
    if (pinged === undefined) return Math.min(heard + after, this.#replied + Math.max(after, PING_AFTER_REPLY));
    const wait = Math.min(Math.max(SHORTEST_WAIT, FACTOR * this.#recent(pinged)), LONGEST_WAIT);
    return Math.min(Math.max(pinged, heard + after) + wait, pinged + Math.max(DEAF_WAIT, wait));
  }

  #recent(now: number): number {
    return now - this.#slowestAt < MEMORY ? this.#slowest : 0;
  }
}
