// Photos need the token, so they are fetched by script and shown as blob: URLs. They are kept only in memory.

import type { Directory, Person } from '@rollcall/sdk/directory';

const KEPT = 600; // photos

const keyOf = ({ user, photo }: Person) => `${user} ${photo}`;

export class Photos {
  #urls = new Map<string, string>();

  constructor(private readonly directory: Directory) {}

  get(person: Person): string | undefined {
    return this.#urls.get(keyOf(person));
  }

  /** Fetches a photo for `get`. If that fails, the person keeps their initials. */
  async fetch(person: Person): Promise<void> {
    const blob = await this.directory.photo(person, { cache: 'no-store' }).catch(() => undefined);
    if (!blob || this.get(person)) return;
    this.#urls.set(keyOf(person), URL.createObjectURL(blob));
    if (this.#urls.size > KEPT) this.#drop(this.#urls.keys().next().value!);
  }

  /** Drops the photos that the page does not show. They may be of people whom the directory no longer lists. */
  dropUnused(): void {
    const shown = new Set([...document.images].map(({ src }) => src));
    this.#urls.forEach((url, key) => shown.has(url) || this.#drop(key));
  }

  clear(): void {
    this.#urls.forEach((_, key) => this.#drop(key));
  }

  #drop(key: string): void {
    URL.revokeObjectURL(this.#urls.get(key)!);
    this.#urls.delete(key);
  }
}
