// Keeps writes to the same target in call order, although each is sent and retried independently.

/** Makes one attempt of a write, unless a later write has replaced it. */
export type Send<T> = (attempt: () => Promise<T>) => Promise<T>;

interface Write<T> {
  result?: Promise<T>;
  sent?: boolean;
  failed?: boolean;
  ended?: boolean;
}

export class Writes<T> {
  // The writes to each target, in call order. A write is removed once it and all earlier ones have finished.
  #targets = new Map<string, Write<T>[]>();

  /**
   * Runs a write. Each attempt gets a newer timestamp than all before it, so no attempt is made once a later write to
   * the same target has been sent. If the later write succeeds, its result counts for both. If it fails, this write
   * continues.
   */
  run(target: string, write: (send: Send<T>) => Promise<T>): Promise<T> {
    const writes = this.#targets.get(target) ?? [];
    const own: Write<T> = {};
    writes.push(own);
    this.#targets.set(target, writes);
    const replacement = () => writes.slice(writes.indexOf(own) + 1).find((w) => w.sent && !w.failed);
    const send: Send<T> = async (attempt) => {
      for (let later = replacement(); later; later = replacement()) {
        try {
          return await later.result!;
        } catch {
          later.failed = true;
        }
      }
      own.sent = true;
      return attempt();
    };
    return (own.result = write(send).finally(() => {
      own.ended = true;
      while (writes[0]?.ended) writes.shift();
      if (!writes.length) this.#targets.delete(target);
    }));
  }
}
