// Values that components can follow, in memory or in the browser's storage.

import { useLayoutEffect, useReducer } from 'preact/hooks';

export class Store<T> {
  #value: T;
  #listeners = new Set<() => void>();

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set(value: T): void {
    this.#value = value;
    for (const listener of [...this.#listeners]) listener();
  }

  /** Calls `listener` after each change. Returns a function that removes it. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

/** A store that all tabs of this browser share. If the browser refuses storage, the value lasts as long as the page. */
export class SavedStore<T> extends Store<T> {
  readonly #key: string;

  constructor(name: string, fallback: T) {
    const key = `rollcall.${name}`;
    super(load(key, fallback));
    this.#key = key;
    addEventListener('storage', (event) => event.key === key && super.set(load(key, fallback)));
  }

  override set(value: T): void {
    try {
      localStorage.setItem(this.#key, JSON.stringify(value));
    } catch {
      // The storage is full or forbidden.
    }
    super.set(value);
  }
}

/** Returns what a SavedStore has stored, and removes it. */
export function takeSaved<T>(name: string, fallback: T): T {
  const value = load(`rollcall.${name}`, fallback);
  if (value !== fallback) localStorage.removeItem(`rollcall.${name}`);
  return value;
}

// Other pages of this origin may use the same storage, so a value of another type is ignored.
function load<T>(key: string, fallback: T): T {
  try {
    const value = JSON.parse(localStorage.getItem(key) ?? '') as T;
    return value?.constructor === fallback?.constructor ? value : fallback;
  } catch {
    return fallback;
  }
}

/** Returns a function that renders the calling component again. */
export function useRedraw(): () => void {
  return useReducer<number, void>((count) => count + 1, 0)[1];
}

export function useStore<T>(store: Store<T>): T {
  const redraw = useRedraw();
  useLayoutEffect(() => store.subscribe(redraw), [store]);
  return store.value;
}
