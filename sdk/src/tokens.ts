// Fetches the access token when it is needed, and renews it before it expires.

import { errorOf, PresenceError } from './errors.js';

const AHEAD = 120_000; // ms before expiry at which a token is renewed, but at most a quarter of its lifetime
const TIMEOUT = 15_000;
const TENANT_CLAIM = /^tid$|(org|tenant)_?(id)?$/i; // the usual values of the node's --tenant-claim
const NO_IDENTITY = ['exp', 'iat', 'nbf', 'jti', 'sees']; // claims that differ between the tokens of one user

type TokenText = string | { access_token: string } | { accessToken: string } | { token: string };

/** Tells a token source why it is called. */
export interface TokenRequest {
  /** A node has refused the last token, so one from a cache will not do. */
  refused: boolean;
}

/** An access token, with or without `Bearer`; an object or JSON text that holds one; or a response with either. */
export type TokenSource = (request: TokenRequest) => TokenText | Response | Promise<TokenText | Response>;

interface Claims {
  aud?: string | string[];
  exp?: number;
  iat?: number;
  sees?: unknown;
  iss?: string;
  tid?: string;
  oid?: string;
  sub?: string;
  scp?: string | string[];
  scope?: string | string[];
}

/** Binds tokens to one user. */
export interface Binding {
  /** Asks a node for the token's `tenant/user`. The result is undefined if the node does not tell. */
  identify(token: string): Promise<string | undefined>;
  /** Called with a token of another user. Returns the error with which the token is refused. */
  foreign(): PresenceError;
}

export class Tokens {
  /** The `tenant/user` that a node has reported, once it has accepted a token. */
  identity?: string;
  /** Once this is set, `get` always fails with this error. */
  refusal?: PresenceError;
  /** Whether the source has changed since the last write. Undefined if it never has. */
  changed?: boolean;
  #binding?: Binding;
  #fetch: TokenSource;
  #token = '';
  #refused?: string; // the last token that a node has refused
  #subject?: string; // of the first token that names one
  #checked?: { claims: string; done: Promise<void> }; // the last claims whose identity was checked
  #renewAt = 0;
  #under?: Promise<string>; // the fetch in progress, shared by all callers
  #outdated = false; // the source has changed during that fetch

  constructor(fetch: TokenSource, binding?: Binding) {
    if (typeof fetch !== 'function') throw new PresenceError({ code: 'bad_option', message: 'token must be a function that gives an access token' });
    this.#binding = binding;
    this.#fetch = fetch;
  }

  /** The last token, which may be spent. */
  get current(): string {
    return this.#token;
  }

  /** Returns a token for a connection, at which the node checks its user. */
  get(): Promise<string> {
    if (this.refusal) return Promise.reject(this.refusal);
    if (!this.#under && this.#token && Date.now() < this.#renewAt) return Promise.resolve(this.#token);
    return (this.#under ??= this.#askLatest());
  }

  /** Like `get`, but has a node check the user of a token with new claims. Any claim can be the node's tenant claim. */
  async own(): Promise<string> {
    const token = await this.get();
    const claims = lastingClaims(token);
    if (this.identity && claims !== this.#checked?.claims) {
      const done = this.identify(token).catch((err: PresenceError) => {
        this.#checked = undefined;
        throw err;
      });
      this.#checked = { claims, done };
    }
    await this.#checked?.done;
    return token;
  }

  /** Like `own`, but fetches a new token if the source has changed, since it may now belong to another user. */
  forWrite(): Promise<string> {
    if (this.changed) {
      this.spend();
      this.#outdated = true;
    }
    this.changed &&= false;
    return this.own();
  }

  /** Asks a node for the token's user. It fails if the node refuses the token, or if that is another user. */
  async identify(token: string): Promise<void> {
    const identity = await this.#binding?.identify(token);
    if (identity && (this.identity ??= identity) !== identity) throw this.#binding!.foreign();
  }

  /** Takes a token that is known to be the user's. */
  adopt(token: string): void {
    this.#keep(token);
    this.#checked = { claims: lastingClaims(token), done: Promise.resolve() };
  }

  /** Reports whether the token was issued after the current one, with another grant. */
  regrants(token: string): boolean {
    const [{ iat = 0, sees }, own] = [claimsOf(token), this.claims];
    return iat > (own.iat ?? 0) && JSON.stringify(sees) !== JSON.stringify(own.sees);
  }

  /** Like `spend`, and tells the source of the refusal until it returns another token. */
  refuse(): void {
    this.#refused = this.#token;
    this.spend();
  }

  /** Discards an expiring token, so that the next `get` fetches a new one. */
  spend(): void {
    this.#renewAt = 0;
  }

  /** Reports whether a later token can help after this refusal. Otherwise the app or the node is set up wrongly. */
  stale(err: PresenceError): boolean {
    return !!this.identity || err.code === 'token_expired' || revoked(err) || (this.claims.exp ?? Infinity) * 1000 < Date.now();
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
    const { iss, aud, exp } = this.claims;
    if (err.code !== 'token_invalid' || revoked(err)) return err;
    const hint = iss
      ? `the node refused a token of ${iss} for "${aud}": check its --issuer and --audience with rollcall token explain`
      : exp ? 'the node refused the token: check it with rollcall token explain' : 'token() gave no JWT: it must give an access token';
    return new PresenceError({ code: err.code, message: `${err.message.replace(/\.$/, '')}; ${hint}` });
  }

  async #askLatest(): Promise<string> {
    try {
      for (;;) {
        this.#outdated = false;
        const token = await this.#ask();
        if (!this.#outdated) return token;
      }
    } finally {
      this.#under = undefined;
    }
  }

  #keep(token: string): void {
    this.#token = token;
    const left = (this.claims.exp ?? Infinity) * 1000 - Date.now();
    // A token that seems expired already suggests a wrong local clock. Keep it until the node asks for a new one.
    this.#renewAt = left > 0 ? Date.now() + left - Math.min(AHEAD, left / 4) : Infinity;
  }

  async #ask(): Promise<string> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      timer = setTimeout(reject, TIMEOUT, new Error('token() does not answer'));
    });
    try {
      const token = await Promise.race([tokenOf(this.#fetch, { refused: this.#refused === this.#token }), late]);
      const subject = subjectOf(claimsOf(token));
      if (this.#binding && subject && (this.#subject ??= subject) !== subject) throw this.#binding.foreign();
      if (this.#token) this.#keep(token);
      else this.adopt(token); // the first token defines the user
      return token;
    } catch (err) {
      throw errorOf(err, 'no_token');
    } finally {
      clearTimeout(timer);
    }
  }
}

async function tokenOf(source: TokenSource, request: TokenRequest): Promise<string> {
  let given: unknown = await source(request);
  const answer = given as Partial<Response> | undefined;
  if (answer?.ok === false) throw new Error(`${answer.url || 'the token endpoint'} answered ${answer.status}`);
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

// Nodes give a revoked token the code of an invalid one.
const revoked = ({ message }: PresenceError) => message.includes('revoked');

function lastingClaims(token: string): string {
  return JSON.stringify(Object.entries(claimsOf(token)).filter(([name]) => !NO_IDENTITY.includes(name)));
}

// Tells most tokens of other users apart without sending them anywhere. An `oid` is the same under all aliases of an
// issuer. A `sub` is unique only within its issuer.
function subjectOf(claims: Claims): string | undefined {
  const { oid, iss, sub } = claims;
  const tenant = Object.entries(claims).filter(([name]) => TENANT_CLAIM.test(name)).sort();
  return (oid ?? sub) && JSON.stringify([oid ?? [iss, sub], tenant]);
}

// Decodes the claims without verifying them. React Native has no TextDecoder.
function claimsOf(token: string): Claims {
  try {
    const bytes = atob(token.split('.')[1]!.replace(/-/g, '+').replace(/_/g, '/'));
    return { ...JSON.parse(decodeURIComponent(bytes.replace(/[^ -$&-~]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`))) };
  } catch {
    return {};
  }
}
