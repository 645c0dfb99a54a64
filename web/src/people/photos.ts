// Photos need the token, so they are fetched by script and shown as blob: URLs.

import type { Directory, Person } from '@rollcall/sdk/directory';

const KEPT = 600; // photos; the browser's own cache has the others

const keyOf = ({ user, photo }: Person) => `${user} ${photo}`;

export class Photos {
  #urls = new Map<string, string>();

  constructor(private readonly directory: Directory) {}

  get(person: Person): string | undefined {
    return this.#urls.get(keyOf(person));
  }

  /** Fetches a photo for `get`. If that fails, the person keeps their initials. */
  async fetch(person: Person): Promise<void> {
    const blob = await this.directory.photo(person).catch(() => undefined);
    if (!blob || this.get(person)) return;
    this.#urls.set(keyOf(person), URL.createObjectURL(blob));
    if (this.#urls.size <= KEPT) return;
    const [oldest, url] = this.#urls.entries().next().value!;
    this.#urls.delete(oldest);
    URL.revokeObjectURL(url);
  }

  clear(): void {
    this.#urls.forEach((url) => URL.revokeObjectURL(url));
    this.#urls.clear();
  }
}
