// Firefox delays each new WebSocket to an address at which one has failed, by more with each failure and up to a minute.
// So after a few failures it is asked over HTTP whether a node is there.

const FAILURES = 3; // which cause a delay of under a second
const FORGOTTEN = 90_000; // ms after which Firefox has forgotten the failures
const TIMEOUT = 10_000;

export class Probe {
  #failures = 0;
  #triedAt = 0;

  /** Reports whether the next WebSocket should wait for `answers`. Now and then it need not, since a proxy may refuse the probe. */
  get needed(): boolean {
    return (
      this.#failures >= FAILURES &&
      Date.now() - this.#triedAt < FORGOTTEN &&
      /Firefox/.test(globalThis.navigator?.userAgent)
    );
  }

  /** Called for each new WebSocket. It counts as failed until `opened`. */
  tried(): void {
    this.#failures++;
    this.#triedAt = Date.now();
  }

  opened(): void {
    this.#failures = 0;
  }

  /** Reports whether a node answers, and not only its proxy. */
  answers(server: string): Promise<boolean> {
    return fetch(`${server}/v1/time`, { cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT) }).then(
      ({ status }) => status < 500,
      () => false,
    );
  }
}
