// Fetches the access token when it is needed, and renews it before it expires.

import { errorOf, PresenceError } from './errors.js';

const AHEAD = 120_000; // ms before expiry at which a token is renewed, but at most a quarter of its lifetime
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
  /** Once this is set, `get` always fails with this error. */
  refusal?: PresenceError;
  /** Whether the source has changed since the last write. Undefined if it never has. */
  changed?: boolean;
  #foreign?: () => PresenceError;
  #fetch: TokenSource;
  #token = '';
  #renewAt = 0;
  #under?: Promise<string>; // the fetch in progress, shared by all callers

  /**
   * If `foreign` is given, a token of a user other than `owner` is never used: `get` fails with the error that
   * `foreign` returns.
   */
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

  /** Like `get`, but fetches a new token if the source has changed, since it may now belong to another user. */
  forWrite(): Promise<string> {
    if (this.changed) this.spend();
    this.changed &&= false;
    return this.get();
  }

  /** Discards a refused or expiring token, so that the next `get` fetches a new one. */
  spend(): void {
    this.#renewAt = 0;
  }

  /** The ms until a new token should be fetched. */
  get renewIn(): number {
    return Math.max(0, this.#renewAt - Date.now());
  }

  /** The unverified claims of the current token. */
  get claims(): Claims {
    return claimsOf(this.#token);
  }

  /** The token's audiences and scopes, sorted. */
  get rights(): string[] {
    const { aud, scp, scope } = this.claims;
    return `${[aud, scp, scope]}`.split(/[ ,]/).sort();
  }

  /** Adds the likely cause to a `token_invalid` error, since nodes do not reveal which check failed. */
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
      // A token that seems expired already suggests a wrong local clock. Keep it until the node asks for a new one.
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
    // Not JSON text: it is an object or the token itself.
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

// Decodes the claims without verifying them. They are used only to schedule renewal and to find the tabs of the same
// user.
function claimsOf(token: string): Claims {
  try {
    const bytes = Uint8Array.from(atob(token.split('.')[1]!.replace(/-/g, '+').replace(/_/g, '/')), (c) => c.charCodeAt(0));
    return JSON.parse(new TextDecoder().decode(bytes)) as Claims;
  } catch {
    return {};
  }
}
