// Keeps the writes of one target in the order in which they were called, although each is sent and repeated by itself.

/** Makes one attempt of a write, unless a later write has replaced it. */
export type Send<T> = (attempt: () => Promise<T>) => Promise<T>;

interface Write<T> {
  result?: Promise<T>;
  sent?: boolean;
  failed?: boolean;
  ended?: boolean;
}

export class Writes<T> {
  // By target, in the order of the calls. A write stays until it and all earlier ones have ended.
  #targets = new Map<string, Write<T>[]>();

  /**
   * Runs a write. An attempt gets a newer time than all before it, so none is made once a later write of the same target
   * has been sent. If that one succeeds, its result counts for both. If it fails, this one goes on.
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
