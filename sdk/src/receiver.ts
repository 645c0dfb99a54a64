// Tracks which batches have arrived, and decides when to acknowledge them.

// An acknowledgement is sent promptly once `batches` batches (half the window) or `size` characters have arrived.
// Otherwise it waits until `latest` ms after the previous one, which is before the node's first re-send.
const PROMPT = { batches: 2, size: Infinity, latest: 750 };
const LAZY = { batches: 16, size: 4096, latest: 5000 };
const IN_PINGS = 25_000; // ms for which an acknowledgement waits for a ping to carry it; the node re-sends after 30 s
const ACK_SOONEST = 60; // minimum ms between acknowledgements; the node accepts 20 a second

export class Receiver {
  #ahead = new Set<number>();
  #owed = 0;
  #size = 0;
  #acknowledged = -Infinity;
  #owedSince?: number;
  /** All batches up to this sequence number have arrived. */
  seq = 0;
  /** The node has agreed to lazy acknowledgements. */
  lazy = false;
  /** The node takes acknowledgements in pings. */
  inPings = false;

  /** Records a batch and reports whether it is new. A duplicate makes an acknowledgement due. */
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

  /**
   * Returns the ms until an acknowledgement is due, or undefined if none is owed or the first batch is still missing.
   * A client that `rests` from pinging acknowledges each batch at once.
   */
  due(now: number, rests = false): number | undefined {
    if (!this.#owed || !this.seq) return undefined;
    const { batches, size, latest } = this.lazy ? LAZY : PROMPT;
    this.#owedSince ??= now;
    const unhurried = this.inPings ? this.#owedSince + IN_PINGS : this.#acknowledged + latest;
    const urgent = rests || this.#owed >= batches || this.#size >= size;
    return Math.max(0, (urgent ? this.#acknowledged + ACK_SOONEST : unhurried) - now);
  }

  ack(now: number): number {
    this.#owed = this.#size = 0;
    this.#owedSince = undefined;
    this.#acknowledged = now;
    return this.seq;
  }

  /** A new session numbers its batches from 1. */
  restart(): void {
    this.seq = 0;
    this.#owed = this.#size = 0;
    this.#owedSince = undefined;
    this.#ahead.clear();
  }
}
