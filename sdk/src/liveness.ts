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
const LONGEST_REST = 30_000; // limits the time for which a pong frees a quiet client from pinging
const FACTOR = 4; // wait this many times as long as the slowest recent pong took, so a busy or distant node keeps its clients
const MEMORY = 60_000; // how long a slow pong keeps extending the wait

/** Decides when to ping the node of one connection, and when to give up on it. */
export class Liveness {
  heard = 0;
  /** When the unanswered ping was sent. */
  pinged?: number;
  /** The intervals from the node's welcome. */
  announced: { pingAfterMs?: number; idlePingAfterMs?: number } = {};
  /** What the last ping has said. Each connection begins not quiet. */
  saidQuiet = false;
  #restUntil?: number; // no ping is needed before this time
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

  /** A pong has freed the client from pinging for a while. */
  get rests(): boolean {
    return this.#restUntil !== undefined;
  }

  /** Records a ping. An earlier one that is still unanswered keeps its deadline. */
  ping(quiet: boolean): void {
    this.pinged ??= Date.now();
    this.saidQuiet = quiet;
    this.#restUntil = undefined;
  }

  /** Records a pong's `pingAfterMs`. The last pong decides, and only for a client that is quiet. */
  pong(pingAfterMs = 0): void {
    const rests = this.saidQuiet && pingAfterMs > 0;
    this.#restUntil = rests ? Date.now() + Math.min(pingAfterMs, LONGEST_REST) : undefined;
  }

  /** Returns the time of the next ping or, if a ping is unanswered, the time at which to give up. */
  due(unseen: boolean): number {
    const { heard, pinged, announced } = this;
    const after = Math.min((unseen || this.saidQuiet ? announced.idlePingAfterMs : announced.pingAfterMs) || PING_AFTER, LONGEST_PING_AFTER);
    if (pinged === undefined) return this.#restUntil ?? Math.min(heard + after, this.#replied + Math.max(after, PING_AFTER_REPLY));
    const wait = Math.min(Math.max(SHORTEST_WAIT, FACTOR * this.#recent(pinged)), LONGEST_WAIT);
    return Math.min(Math.max(pinged, heard + after) + wait, pinged + Math.max(DEAF_WAIT, wait));
  }

  #recent(now: number): number {
    return now - this.#slowestAt < MEMORY ? this.#slowest : 0;
  }
}
