// The kernel of a hung node keeps its connections open, so the client asks the node itself.
// PING_AFTER, SHORTEST_WAIT and the first back-off add up to less than 10 s.

/** The silence in ms after which the node is pinged. */
export const PING_AFTER = 5_000;
const SHORTEST_WAIT = 3_000;
const LONGEST_WAIT = 45_000;
const FACTOR = 4; // of the wait for a pong to the slowest recent one: a busy or distant node keeps its clients
const MEMORY = 60_000; // ms for which a slow pong extends the wait

/** The signs of life on one connection. */
export class Liveness {
  #heard = 0;
  #pinged?: number;
  #slowest = 0;
  #slowestAt = 0;

  /** The time since the last frame, in ms. */
  get silence(): number {
    return Date.now() - this.#heard;
  }

  /** Notes a frame. Any frame answers a ping. */
  hear(): void {
    this.#heard = Date.now();
    const took = this.#heard - (this.#pinged ?? this.#heard);
    if (took > this.#recent()) [this.#slowest, this.#slowestAt] = [took, this.#heard];
    this.#pinged = undefined;
  }

  /** Notes a ping and returns how many ms its answer may take, or undefined if one is unanswered already. */
  ping(): number | undefined {
    if (this.#pinged !== undefined) return undefined;
    this.#pinged = Date.now();
    return Math.min(Math.max(SHORTEST_WAIT, FACTOR * this.#recent()), LONGEST_WAIT);
  }

  #recent(): number {
    return Date.now() - this.#slowestAt < MEMORY ? this.#slowest : 0;
  }
}
