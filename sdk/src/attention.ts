// Decides whether the updates of one client may wait. The hub combines the answers of all tabs.

export interface WatchOptions {
  /** The callback only draws. So its updates may wait for up to 25 s while nobody looks, and arrive when somebody does. */
  quiet?: boolean;
}

export class Attention {
  #hidden: boolean;
  #allowed = false; // the program has asked for quiet; one that knows nothing of it is never quiet
  #prompt = new Set<object>(); // the callbacks that act on a change
  #changed: () => void;

  /** `changed` is called when `hidden` or `quiet` has changed. */
  constructor(hidden: boolean, changed: () => void) {
    this.#hidden = hidden;
    this.#changed = changed;
  }

  get hidden(): boolean {
    return this.#hidden;
  }

  get quiet(): boolean {
    return this.#hidden && this.#allowed && !this.#prompt.size;
  }

  setHidden(hidden: boolean): void {
    if (hidden === this.#hidden) return;
    this.#hidden = hidden;
    this.#changed();
  }

  allowQuiet(): void {
    this.#change(() => (this.#allowed = true));
  }

  /** Records a callback that gets updates. */
  add(callback: object, options: WatchOptions | undefined): void {
    if (options?.quiet) this.allowQuiet();
    else this.#change(() => this.#prompt.add(callback));
  }

  remove(callback: object): void {
    this.#change(() => this.#prompt.delete(callback));
  }

  #change(apply: () => void): void {
    const before = this.quiet;
    apply();
    if (this.quiet !== before) this.#changed();
  }
}
