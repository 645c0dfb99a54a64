// The access token: fetched when one is needed, renewed before it ends.

import { errorOf, PresenceError } from './errors.js';

const AHEAD = 120_000; // ms before the end; of a short life the last quarter
const TIMEOUT = 15_000;
const TENANT_CLAIM = /^tid$|(org|tenant)_?(id)?$/i; // the usual values of the node's --tenant-claim

type TokenText = string | { access_token: string } | { accessToken: string } | { token: string };

/** An access token, with or without `Bearer`; an object or JSON text that holds one; or a response with either. */
export type TokenSource = () => TokenText | Response | Promise<TokenText | Response>;

interface Claims {
  aud?: string | string[];
  exp?: number;
  iss?: string;
  tid?: string;
  oid?: string;
  sub?: string;
  scp?: string | string[];
  scope?: string | string[];
}

export class Tokens {
  /** Identifies the subject of the first token that names one. */
  owner?: string;
  /** Once it is set, `get` fails with it. */
  refusal?: PresenceError;
  /** Whether the source has changed since the last write. Undefined if it never has. */
  changed?: boolean;
  #foreign?: () => PresenceError;
  #fetch: TokenSource;
  #token = '';
  #renewAt = 0;
  #under?: Promise<string>; // a fetch that is on its way serves everybody who asks

  /** With `foreign`, a token of anybody but `owner` is never used: `get` fails with the error that `foreign` returns. */
  constructor(fetch: TokenSource, foreign?: () => PresenceError) {
    if (typeof fetch !== 'function') throw new PresenceError({ code: 'bad_option', message: 'token must be a function that gives an access token' });
    this.#foreign = foreign;
    this.#fetch = fetch;
  }

  get(): Promise<string> {
    if (this.refusal) return Promise.reject(this.refusal);
    if (this.#token && Date.now() < this.#renewAt) return Promise.resolve(this.#token);
    this.#under ??= this.#ask().finally(() => (this.#under = undefined));
    return this.#under;
  }

  /** Like `get`, but asks a source that has changed: it may be another user's by now. */
  forWrite(): Promise<string> {
    if (this.changed) this.spend();
    this.changed &&= false;
    return this.get();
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

  /** The words of the claims that decide what the token allows. */
  get rights(): string[] {
    const { aud, scp, scope } = this.claims;
    return `${[aud, scp, scope]}`.split(/[ ,]/).sort();
  }

  /** Adds the likely cause to `token_invalid`: a node tells no client which check failed. */
  explain(err: PresenceError): PresenceError {
    const { iss, aud } = this.claims;
    if (err.code !== 'token_invalid') return err;
    const message = iss
      ? `the node refused a token of ${iss} for "${aud}": check its --issuer and --audience with rollcall token explain`
      : 'token() gave no JWT: it must give an access token';
    return new PresenceError({ code: err.code, message });
  }

  async #ask(): Promise<string> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(reject, TIMEOUT, new Error('token() does not answer'));
    });
    try {
      const token = await Promise.race([tokenOf(this.#fetch), late]);
      const claims = claimsOf(token);
      const owner = ownerOf(claims);
      this.owner ??= owner;
      if (this.#foreign && owner && owner !== this.owner) throw this.#foreign();
      this.#token = token;
      const left = (claims.exp ?? Infinity) * 1000 - Date.now();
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

async function tokenOf(source: TokenSource): Promise<string> {
  let given: unknown = await source();
  const answer = given as Partial<Response> | undefined;
  if (answer?.ok === false) throw new Error(`${answer.url} answered ${answer.status}`);
  if (typeof answer?.text === 'function') given = await answer.text();
  try {
    given = JSON.parse(given as string);
  } catch {
    // It is an object or plain text.
  }
  const fields = given as Record<string, unknown> | undefined;
  const token = fields?.access_token ?? fields?.accessToken ?? fields?.token ?? given;
  if (typeof token !== 'string' || !token) throw new Error('token() gave no access token');
  return token.trim().replace(/^bearer /i, '');
}

// An `oid` is the same under all aliases of an issuer. A `sub` is unique only within its issuer.
function ownerOf(claims: Claims): string | undefined {
  const { oid, iss, sub } = claims;
  const tenant = Object.entries(claims).filter(([name]) => TENANT_CLAIM.test(name)).sort();
  return (oid ?? sub) && JSON.stringify([oid ?? [iss, sub], tenant]);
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
