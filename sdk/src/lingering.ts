// Users who stay watched for a while after their last watcher has gone, so that a row that scrolls back into view is filled at once.

const KEEP = 5_000; // ms
const SWEEP_EVERY = 1_000; // ms; users are released together, in few frames
const MOST = 300; // maximum lingering users; an endpoint may watch 1,000 in total

export class Lingering {
  #until = new Map<string, number>(); // oldest first
  #timer?: ReturnType<typeof setTimeout>;
  #release: (users: string[]) => void;

  constructor(release: (users: string[]) => void) {
    this.#release = release;
  }

  /** Keeps users watched for a while. More than MOST users at once are released immediately. */
  keep(users: string[]): void {
    if (users.length > MOST) return this.#release(users);
    for (const user of users) this.#until.set(user, Date.now() + KEEP);
    if (this.#until.size) this.#timer ??= setTimeout(() => this.#sweep(MOST), SWEEP_EVERY);
  }

  /** Reports whether the user was lingering, and ends that without a release. */
  take(user: string): boolean {
    return this.#until.delete(user);
  }

  /** Releases all users, and reports whether there were any. */
  clear(): boolean {
    return this.#sweep(0);
  }

  #sweep(most: number): boolean {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const over: string[] = [];
    for (const [user, until] of this.#until) {
      if (until > Date.now() && this.#until.size <= most) break;
      this.#until.delete(user);
      over.push(user);
    }
    this.keep([]); // plans the next sweep
    this.#release(over);
    return over.length > 0;
  }
}
