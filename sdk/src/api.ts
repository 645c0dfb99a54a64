// The HTTP API, which needs no connection: for servers, scripts and applications, and for operations that the WebSocket
// lacks.

import { onWire } from './calendar.js';
import { notify } from './callbacks.js';
import { Clock } from './clock.js';
import { unexpected } from './diagnosis.js';
import { errorOf, PresenceError } from './errors.js';
import type { ExplainOptions, Explanation } from './explanation.js';
import { Http, type Answer } from './http.js';
import { wireJSON } from './json.js';
import type { DevicePresence, Failure, Presence, RoomMember, Source } from './protocol.js';
import { Raw } from './raw.js';
import { backoff, isOutage, OUTAGE_TRIES, Servers } from './servers.js';
import { Tokens, type TokenSource } from './tokens.js';
import { isId, nameOf, parts, spelled, type User } from './users.js';
import { type Send, Writes } from './writes.js';

const READ = 650; // maximum users in one request
const BODY = 64_000; // maximum bytes of user ids in one request
const REMEMBERED = 4096; // users whose newest version a feed remembers
const NAMED = 60; // maximum users in a feed URL; with more, the whole feed is read and filtered here
const LATEST = 30_000; // maximum total ms that a request waits between retries before it fails
const SPREAD = 100; // ms of random delay added per retry, so that requests refused together do not retry together
const MAX_SAMPLE_AGE = 600_000; // ms after which the clock sample is too old, so a write first fetches the cluster's time
const NO_TIME_PAUSE = 60_000; // ms for which writes are sent without a timestamp after a server did not return its time

export interface ApiOptions {
  /** The address that the node prints at startup, or the addresses of several nodes of one cluster. */
  server: string | readonly string[];
  /** Returns an unexpired access token. It is called again before that token expires. */
  token: TokenSource;
  /**
   * Called with the names in a watch, block, publish or withdrawal for which the cluster has never seen a presence.
   * They may be misspelled.
   */
  onUnknown?: (names: string[]) => void;
}

/** A change of a user's presence. Pass `token` as `after` to resume the feed behind it. */
export interface FeedChange {
  token: string;
  item: Presence;
  /** A newer change of the same user has already been delivered. This covers the last 4,096 users that changed. */
  late?: boolean;
  /** The GUID of the user's tenant, in the feed of all tenants. */
  tenant?: string;
  /** The name of that tenant, if the nodes store names. */
  tenantName?: string;
}

/**
 * One step of `followRooms`. After `reset`, forget all members: those who are there follow as `enter`, and then `ready`. That
 * is repeated when `partial` changes.
 */
export type RoomEvent = { type: 'enter' | 'leave'; room: string; member: RoomMember } | { type: 'reset' } | { type: 'ready'; partial?: true };

export interface FollowRoomsOptions {
  prefix?: string;
  signal?: AbortSignal;
  /** Called with `true` when no node sends the rooms, and with `false` when the list is current again, just before `ready`. */
  onStale?: (stale: boolean) => void;
}

export type UserId = Pick<Presence, 'user' | 'userName'>;

export interface Settings {
  /** Whether others can see when the user was last active. */
  lastSeen: boolean;
}

interface RequestOptions {
  cache?: 'no-store';
  body?: object;
  signal?: AbortSignal;
  /**
   * Marks a POST that changes nothing. Every other request except GET is a write, and carries the time at which it was
   * sent.
   */
  readOnly?: boolean;
  stream?: boolean;
  /** Identifies the data that a write changes, if its path does not. Writes to one target are kept in order. */
  target?: string;
}

// Caches parsed bodies: a superseded write shares the later write's response, whose body can be read only once.
const bodies = new WeakMap<Response, Promise<unknown>>();

export class Api extends Raw {
  #http: Http;
  #tokens: Tokens;
  #clock: Clock;
  #onUnknown: ApiOptions['onUnknown'];
  #askTimeAt = 0;
  #tenant?: string;
  #writes = new Writes<Response>();

  constructor({ server, token, onUnknown }: ApiOptions, tokens = new Tokens(token), clock = new Clock(), http = new Http(new Servers(server), clock)) {
    super();
    this.#http = http;
    this.#tokens = tokens;
    this.#clock = clock;
    this.#onUnknown = onUnknown;
  }

  /** Returns an `Api` that acts in a tenant, by its name or GUID. It is for a key for all tenants, and cheap to make. */
  inTenant(tenant: string | number): Api {
    const name = nameOf(tenant);
    // The node would read such a name as another, or as none.
    if (!name || name !== name.trim()) throw new PresenceError({ code: 'bad_id', message: 'the tenant is missing, or has spaces around it' });
    const api = new Api({ onUnknown: this.#onUnknown } as ApiOptions, this.#tokens, this.#clock, this.#http);
    api.#tenant = String.fromCharCode(...new TextEncoder().encode(name)); // fetch takes a header as bytes
    return api;
  }

  /**
   * Makes the nodes refuse the tokens that a user has got so far. It needs an application's token. If the clock that signs
   * tokens may differ from the nodes', pass the `iat` that a token would get now as `issuedBefore`.
   */
  withdraw(user: User, { issuedBefore }: { issuedBefore?: Date } = {}): Promise<void> {
    return this.#refuseTokens(user, issuedBefore ? `withdraw?issuedBefore=${issuedBefore.toISOString()}` : 'withdraw');
  }

  /** Like `withdraw`, but later tokens are refused too, until an operator lifts the revocation. */
  revoke(user: User): Promise<void> {
    return this.#refuseTokens(user, 'revoke');
  }

  /** Returns who is in a room. It needs an application's token. */
  room(name: string): Promise<{ total: number; members: RoomMember[]; typing: RoomMember[]; partial?: true }> {
    return this.#json('GET', `/v1/room?name=${encodeURIComponent(name)}`);
  }

  /** Returns the occupied rooms whose names have the prefix. It needs an application's token. */
  rooms(prefix = ''): Promise<{ rooms: { name: string; total: number }[]; partial?: true }> {
    return this.#json('GET', `/v1/rooms?prefix=${encodeURIComponent(prefix)}`);
  }

  /** Yields who is in those rooms, and then who enters and leaves. It reconnects by itself, and then begins again. */
  async *followRooms({ prefix = '', signal, onStale }: FollowRoomsOptions = {}): AsyncGenerator<RoomEvent, void> {
    const path = `/v1/rooms?follow=true&prefix=${encodeURIComponent(prefix)}`;
    let stale = false;
    const setStale = (is: boolean) => {
      if (is !== stale) notify(onStale, is);
      stale = is;
    };
    for await (const [line, first] of this.#follow<RoomEvent>(async () => path, signal, () => setStale(true))) {
      if (first) yield { type: 'reset' };
      if (line.type === 'ready') setStale(false);
      yield line;
    }
  }

  /** Creates a group or replaces its members. `key` is the app's own name for it, by which grants and watches name it. */
  async setGroup(key: string, members: readonly User[]): Promise<void> {
    await this.#json('PUT', `/v1/groups/${encodeURIComponent(key)}`, { body: { members: members.map((user) => spelled(user)) } });
  }

  /** Refuses all tokens and keys of the tenant until `resumeTenant`, and closes its connections. */
  async suspendTenant(): Promise<void> {
    await this.#json('POST', '/v1/tenant/suspend', { target: 'tenant' });
  }

  async resumeTenant(): Promise<void> {
    await this.#json('POST', '/v1/tenant/resume', { target: 'tenant' });
  }

  /** Suspends the tenant, and erases all its users, its groups and its name. */
  async eraseTenant(): Promise<void> {
    // A node of release 1.1.0 erases a large tenant in several steps.
    while ((await this.#json<{ more?: boolean }>('DELETE', '/v1/tenant', { target: 'tenant' })).more);
  }

  /** Returns the current presence of any number of users. */
  async read(users: readonly User[]): Promise<Presence[]> {
    return this.#items('/v1/presence', [...new Set(users.map((user) => spelled(user)))]);
  }

  /**
   * Returns each user's presence with the chosen status and the devices, in order. It needs an application's token with
   * Presence.Devices.Read.All.
   */
  async readDevices(users: readonly User[]): Promise<DevicePresence[]> {
    return this.#items('/v1/presence?devices=true', users.map((user) => spelled(user)));
  }

  /**
   * Returns the id of each user, in order. `blocked` contains only these ids, and so does the feed of a whole tenant
   * unless the nodes store names.
   */
  ids(users: readonly User[]): Promise<UserId[]> {
    return this.#items('/v1/ids', users.map((user) => (typeof user === 'number' ? spelled(user) : user)));
  }

  /** Explains why a user has a certain presence, now or at a past moment. */
  async explain({ user, viewer, at, if: assumptions = [], timeZone = localZone() }: ExplainOptions = {}): Promise<Explanation> {
    const query = new URLSearchParams(assumptions.map((assumption) => ['if', assumption]));
    const given = { user, viewer, at: at instanceof Date ? at.toISOString() : at, tz: timeZone };
    for (const [name, value] of Object.entries(given)) if (value) query.set(name, value);
    return this.#json('GET', `/v1/explain?${query}`);
  }

  /** Publishes without a connection. An application must set `user`. A `client` source needs a connection. */
  publish(source: Exclude<Source<User>, { source: 'client' }>): Promise<{ version: string; durability: number; refused?: string[]; ignored?: string[]; unknown?: string[] }> {
    const { user = '', key = source.source === 'location' ? 'manual' : '' } = source as { user?: User; key?: string };
    return this.#write('POST', '/v1/publish', { body: onWire(source), target: JSON.stringify([source.source, key, String(user)]) });
  }

  /** Returns the people whom the user has blocked. They see the user as offline. */
  async blocked(): Promise<string[]> {
    return (await this.#json<{ users: string[] }>('GET', '/v1/me/blocks')).users;
  }

  async block(user: User): Promise<void> {
    await this.#write('PUT', `/v1/me/blocks/${encodeURIComponent(spelled(user))}`);
  }

  async unblock(user: User): Promise<void> {
    await this.#write('DELETE', `/v1/me/blocks/${encodeURIComponent(spelled(user))}`);
  }

  settings(): Promise<Settings> {
    return this.#json('GET', '/v1/me/settings');
  }

  changeSettings(settings: Settings): Promise<Settings> {
    return this.#json('PUT', '/v1/me/settings', { body: settings });
  }

  /** Sends a request like those of the other methods, and returns its JSON. Writes with one `target`, by default the path, keep their order. */
  call<T>(method: string, path: string, body?: object, target?: string): Promise<T> {
    return this.#json(method, path, { body, target });
  }

  /**
   * Yields every visible presence change of the tenant, or only of `users`. It needs an application's token. It starts
   * now, after the token `after`, or at the oldest stored change with `after: 'start'`. It reconnects by itself, and
   * fails with the error `resync` if changes may have been missed.
   */
  async *changes({ users, after, signal }: { users?: readonly User[]; after?: string; signal?: AbortSignal } = {}): AsyncGenerator<FeedChange, void> {
    const given = users?.map((user) => spelled(user));
    let names: Map<string, string | undefined> | undefined;
    const latest = new Map<string, string>();
    const path = async () => {
      if (given) names ??= await this.#feedUsers(given);
      const query = new URLSearchParams({ follow: 'true', checkpoints: 'true', ...(after && { after }) });
      if (names && names.size <= NAMED) for (const id of names.keys()) query.append('user', id);
      return `/v1/changes?${query}`;
    };
    for await (const [line] of this.#follow<Partial<FeedChange>>(path, signal)) {
      after = line.token;
      if (!line.item || (names && !names.has(line.item.user))) continue;
      const userName = names?.get(line.item.user);
      if (userName) line.item.userName = userName;
      yield markLate(line as FeedChange, latest);
    }
  }

  // Yields each line of a stream, and whether it is the first of its connection. It calls `lost` before it reconnects.
  async *#follow<T>(path: () => Promise<string>, signal?: AbortSignal, lost?: () => void): AsyncGenerator<[T, boolean], void> {
    let opened = false;
    let refused = false;
    for (let tries = 0; !signal?.aborted; ) {
      const began = Date.now();
      try {
        const answer = await this.#once('GET', await path(), { signal, stream: true });
        let first = (opened = true);
        refused = false;
        for await (const text of this.#http.lines(answer, signal)) {
          const line = JSON.parse(text) as T & { error?: Failure };
          if (line.error) throw new PresenceError(line.error);
          tries = 0;
          yield [line, first];
          first = false;
        }
      } catch (err) {
        if (signal?.aborted) return;
        const { code, retryAfterMs = 0 } = errorOf(err, 'no_answer');
        // A feed has no other way to report a wrong token, so an invalid one is replaced only once.
        const stale = code === 'token_expired' || (opened && (code === 'no_token' || (code === 'token_invalid' && !refused)));
        refused ||= code === 'token_invalid';
        if (stale) this.#tokens.refuse();
        else if (!retryAfterMs && !isOutage(code)) throw err;
        lost?.();
        // The back-off counts from the start of the attempt, so that it does not add to a timeout.
        const wait = backoff(Math.min(tries++, OUTAGE_TRIES)) - Math.max(Date.now() - began, 0);
        await pause(Math.max(retryAfterMs, wait), signal);
      }
    }
  }

  /** Sends a GET for a path of the node, with the token and the retries of the other methods. */
  get(path: string, signal?: AbortSignal, cache?: 'no-store'): Promise<Response> {
    return this.#request('GET', path, { signal, cache });
  }

  async #refuseTokens(user: User, action: string): Promise<void> {
    const name = spelled(user);
    const { unknown } = await this.#json<{ unknown?: boolean }>('POST', `/v1/users/${encodeURIComponent(name)}/${action}`);
    if (unknown) notify(this.#onUnknown, [name]);
  }

  // Returns a map from the id of each requested user to the user's name.
  async #feedUsers(users: string[]): Promise<Map<string, string | undefined>> {
    const ids: UserId[] = [...users.filter(isId).map((user) => ({ user })), ...(await this.ids(users.filter((user) => !isId(user))))];
    if (ids.some(({ user }) => user.includes('/'))) throw new PresenceError({ code: 'bad_id', message: 'users of a feed have no tenant' });
    return new Map(ids.map(({ user, userName }) => [user, userName]));
  }

  async #items<T>(path: string, users: readonly string[]): Promise<T[]> {
    const items: T[] = [];
    for (const part of parts(users, READ, BODY)) items.push(...(await this.#json<{ items: T[] }>('POST', path, { body: { users: part }, readOnly: true })).items);
    return items;
  }

  async #json<T>(method: string, path: string, options?: RequestOptions): Promise<T> {
    const answer = await this.#request(method, path, options);
    const notJson = () => Promise.reject(new PresenceError({ code: 'no_answer', message: unexpected(answer.url, answer.status) }));
    if (!bodies.has(answer)) bodies.set(answer, answer.status === 204 ? Promise.resolve({}) : answer.json().catch(notJson));
    return bodies.get(answer) as Promise<T>;
  }

  // Sends a write and reports unknown names to `onUnknown`. An exception in that callback does not fail the write,
  // which is stored.
  async #write<T extends { unknown?: string[] }>(method: string, path: string, options?: RequestOptions): Promise<T> {
    const answer = await this.#json<T>(method, path, options);
    const { unknown } = answer;
    if (unknown) notify(this.#onUnknown, unknown);
    return answer;
  }

  #request(method: string, path: string, options: RequestOptions = {}): Promise<Response> {
    const attempt = async (send?: Send<Response>) => (await this.#once(method, path, options, send)).response;
    if (method === 'GET' || options.readOnly) return this.#repeat(attempt, options.signal);
    return this.#writes.run(options.target ?? path, (send) => this.#repeat(() => attempt(send)));
  }

  // Retries once after an invalid token or a temporary fault. `rate_limited` and `moved` are retried repeatedly,
  // because another request may have used up the allowance, and timers can fire early.
  async #repeat(attempt: () => Promise<Response>, signal?: AbortSignal): Promise<Response> {
    for (let repeated = false, waited = 0, tries = 0; ; ) {
      try {
        return await attempt();
      } catch (err) {
        const { code, retryAfterMs = Infinity } = errorOf(err, 'no_answer');
        if (code !== 'rate_limited' && code !== 'moved') {
          if (repeated) throw err;
          repeated = true;
        }
        if (code === 'token_expired' || code === 'token_invalid') {
          this.#tokens.refuse();
          continue;
        }
        const wait = retryAfterMs + Math.random() * SPREAD * tries++;
        waited += wait;
        if (waited > LATEST) throw err;
        await pause(wait, signal);
      }
    }
  }

  // Makes one attempt of a request. `send` is set only for a write.
  async #once(method: string, path: string, { body, signal, stream, cache }: RequestOptions, send?: Send<Response>): Promise<Answer> {
    const headers: Record<string, string> = { Authorization: `Bearer ${await (send ? this.#tokens.forWrite() : this.#tokens.own())}` };
    if (this.#tenant) headers['Rollcall-Tenant'] = this.#tenant;
    const dated = send && (await this.#knowsTime(headers));
    if (body) headers['Content-Type'] = 'application/json';
    let server = '';
    const request = async (): Promise<Response> => {
      if (dated) headers['Rollcall-Sent-At'] = String(this.#clock.next());
      const answer = await this.#http.send(path, { method, headers, body: body && wireJSON(body), signal, stream, write: !!send, ...(cache && { cache }) });
      if (answer.refusal) throw this.#tokens.explain(answer.refusal);
      server = answer.server;
      return answer.response;
    };
    return { response: await (send ? send(request) : request()), server };
  }

  // Reports whether the cluster's time is known, fetching it if needed. Behind a proxy that does not pass the route,
  // writes have no timestamp.
  async #knowsTime(headers: Record<string, string>): Promise<boolean> {
    if (this.#clock.age <= MAX_SAMPLE_AGE) return true;
    if (Date.now() < this.#askTimeAt) return false;
    const { response } = await this.#http.send('/v1/time', { headers: { ...headers } });
    const told = (await response.json().catch(() => undefined)) as { time?: unknown } | undefined;
    if (response.ok && this.#clock.observe(told?.time)) return true;
    this.#askTimeAt = Date.now() + NO_TIME_PAUSE;
    return false;
  }
}

// A machine without a time zone reports Etc/Unknown, which nodes do not accept.
function localZone(): string | undefined {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return timeZone === 'Etc/Unknown' ? undefined : timeZone;
}

function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener('abort', end);
  });
}

// A node marks late changes only within one answer. `latest` has the newest versions, in the order of their arrival.
function markLate(change: FeedChange, latest: Map<string, string>): FeedChange {
  const { user, version } = change.item;
  const key = `${change.tenant}/${user}`;
  if (version < (latest.get(key) ?? '')) return { ...change, late: true };
  latest.delete(key);
  latest.set(key, version);
  if (latest.size > REMEMBERED) latest.delete(latest.keys().next().value!);
  return change;
}
