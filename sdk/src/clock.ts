// The cluster's time, estimated from the latest time that a node has sent. Writes carry the estimate, so that a copy which
// was delayed on its way cannot replace a later write. Cluster times are Unix microseconds.

const RATE = 1000 * (1 - 0.0002); // µs added per local ms: 0.02 % slow, so that even a fast local clock does not overtake the cluster's
const MAX_LEAD = 60_000_000; // maximum µs by which the last timestamp may be ahead of a new sample; a larger lead comes from a wrong clock

export class Clock {
  #sample = 0;
  #monotonic = 0;
  #wall = 0;
  #last = 0;

  /** Records a time that a node has sent. Returns false if it is not a valid time. */
  observe(time: unknown): boolean {
    if (typeof time !== 'number' || !Number.isSafeInteger(time) || time <= 0) return false;
    this.#sample = time;
    this.#monotonic = performance.now();
    this.#wall = Date.now();
    if (this.#last - time > MAX_LEAD) this.#last = 0;
    return true;
  }

  /** The age of the sample in ms, Infinity without one. The wall clock counts too: the monotonic one stops while a machine sleeps. */
  get age(): number {
    return this.#sample ? Math.max(performance.now() - this.#monotonic, Date.now() - this.#wall) : Infinity;
  }

  /**
   * Returns the timestamp for a write sent now: a lower bound of the cluster's time, but greater than the previous one.
   * Requires a sample.
   */
  next(): number {
    this.#last = Math.max(this.#sample + Math.floor(this.age * RATE), this.#last + 1);
    return this.#last;
  }
}
