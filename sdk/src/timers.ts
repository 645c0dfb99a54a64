const LONGEST = 2 ** 31 - 1;

/** Named timers. Starting a timer cancels the previous one of the same name. */
export class Timers<Name extends string> {
  #running = new Map<Name, ReturnType<typeof setTimeout>>();

  after(name: Name, ms: number, run: () => void): void {
    this.clear(name);
    this.#running.set(name, setTimeout(() => {
      this.#running.delete(name);
      run();
    }, Math.min(ms, LONGEST)));
  }

  has(name: Name): boolean {
    return this.#running.has(name);
  }

  clear(name: Name): void {
    clearTimeout(this.#running.get(name));
    this.#running.delete(name);
  }

  clearAll(): void {
    this.#running.forEach((_, name) => this.clear(name));
  }
}
