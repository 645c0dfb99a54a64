// The access token: fetched when one is needed, renewed before it ends.

import { errorOf, PresenceError } from './errors.js';

const AHEAD = 120_000; // ms before the end; of a short life the last quarter
const TIMEOUT = 15_000;

interface Claims {
  exp?: number;
  tid?: string;
  oid?: string;
  sub?: string;
}

export class Tokens {
  #fetch: () => string | Promise<string>;
  #token = '';
  #renewAt = 0;
  #under?: Promise<string>; // a fetch that is on its way serves everybody who asks

  constructor(fetch: () => string | Promise<string>) {
    this.#fetch = fetch;
  }

  get(): Promise<string> {
    if (this.#token && Date.now() < this.#renewAt) return Promise.resolve(this.#token);
    this.#under ??= this.#ask().finally(() => (this.#under = undefined));
    return this.#under;
  }

  /** The token is refused, or is about to end: the next `get` fetches another one. */
  spend(): void {
    this.#renewAt = 0;
  }

  /** In how many ms a new one should be fetched. */
  get renewIn(): number {
    return Math.max(0, this.#renewAt - Date.now());
  }

  /** Whose token it is, as far as it says so. */
  get claims(): Claims {
    return claimsOf(this.#token);
  }

  async #ask(): Promise<string> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(reject, TIMEOUT, new Error('the token did not come in time'));
    });
    try {
      const token = await Promise.race([this.#fetch(), late]);
      if (typeof token !== 'string' || !token) throw new PresenceError({ code: 'no_token', message: 'token() gave no text' });
      this.#token = token;
      const left = (claimsOf(token).exp ?? Infinity) * 1000 - Date.now();
      // One that has ended already tells of a wrong clock here: the node says when it wants another.
      this.#renewAt = left > 0 ? Date.now() + left - Math.min(AHEAD, left / 4) : Infinity;
      return token;
    } catch (err) {
      throw errorOf(err, 'no_token');
    } finally {
      clearTimeout(timer);
    }
  }
}

// Nothing is verified: it only says when to ask for another token, and which tabs have the same person.
function claimsOf(token: string): Claims {
  try {
    const bytes = Uint8Array.from(atob(token.split('.')[1]!.replace(/-/g, '+').replace(/_/g, '/')), (c) => c.charCodeAt(0));
    return JSON.parse(new TextDecoder().decode(bytes)) as Claims;
  } catch {
    return {};
  }
}
