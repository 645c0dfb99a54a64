// Which batches have arrived, and when to say so.

// Half of the window, or so many characters, are acknowledged at once. The rest waits until `latest` ms after the
// last acknowledgement, which is before the node's first re-send.
const PROMPT = { batches: 2, size: Infinity, latest: 750 };
const LAZY = { batches: 16, size: 4096, latest: 5000 };
const ACK_SOONEST = 60; // ms after the last one: the node takes 20 a second

export class Receiver {
  #ahead = new Set<number>();
  #owed = 0;
  #size = 0;
  #acknowledged = -Infinity;
  /** Every batch up to here has arrived. */
  seq = 0;
  /** The node has agreed to lazy acknowledgements. */
  lazy = false;

  /** Tells whether a batch is new; one that is known needs its acknowledgement again. */
  batch(seq: number, size: number): boolean {
    if (seq <= this.seq || this.#ahead.has(seq)) {
      this.#owed = Infinity;
      return false;
    }
    this.#ahead.add(seq);
    while (this.#ahead.delete(this.seq + 1)) this.seq++;
    this.#owed++;
    this.#size += size;
    return true;
  }

  /** In how many ms an acknowledgement is due; undefined: none is, also while the first batch is missing. */
  due(now: number): number | undefined {
    if (!this.#owed || !this.seq) return undefined;
    const { batches, size, latest } = this.lazy ? LAZY : PROMPT;
    const after = this.#owed >= batches || this.#size >= size ? ACK_SOONEST : latest;
    return Math.max(0, this.#acknowledged + after - now);
  }

  ack(now: number): number {
    this.#owed = this.#size = 0;
    this.#acknowledged = now;
    return this.seq;
  }

  /** A new session numbers its batches from 1. */
  restart(): void {
    this.seq = 0;
    this.#owed = this.#size = 0;
    this.#ahead.clear();
  }
}
