// The HTTP API, which needs no connection: for servers, scripts and applications, and for operations that the WebSocket
// lacks.

import { onWire } from './calendar.js';
import { notify } from './callbacks.js';
import { Clock } from './clock.js';
import { unexpected } from './diagnosis.js';
import { errorOf, PresenceError } from './errors.js';
import type { ExplainOptions, Explanation } from './explanation.js';
import type { Failure, Presence, Source } from './protocol.js';
import { backoff, Servers } from './servers.js';
import { Tokens, type TokenSource } from './tokens.js';
import { isId, parts, spelled } from './users.js';
import { type Send, Writes } from './writes.js';

const READ = 650; // maximum users in one request
const BODY = 64_000; // maximum bytes of user ids in one request
const NAMED = 60; // maximum users in a feed URL; with more, the whole feed is read and filtered here
const LATEST = 30_000; // maximum total ms that a request waits between retries before it fails
const SPREAD = 100; // ms of random delay added per retry, so that requests refused together do not retry together
const MAX_SAMPLE_AGE = 600_000; // ms after which the clock sample is too old, so a write first fetches the cluster's time
const NO_TIME_PAUSE = 60_000; // ms for which writes are sent without a timestamp after a server did not return its time
const UNAVAILABLE = [502, 503, 504]; // how a proxy reports a node that it cannot reach

export interface ApiOptions {
  /** The address that the node prints at startup, or the addresses of several nodes of one cluster. */
  server: string | readonly string[];
  /** Returns an unexpired access token. It is called again before that token expires. */
  token: TokenSource;
  /**
   * Called with the names in a watch, block or publish for which the cluster has never seen a presence. They may be
   * misspelled.
   */
  onUnknown?: (names: string[]) => void;
}

/** A change of a user's presence. Pass `token` as `after` to resume the feed behind it. */
export interface FeedChange {
  token: string;
  item: Presence;
  /** A newer change of the same user has already been delivered. */
  late?: boolean;
}

export type UserId = Pick<Presence, 'user' | 'userName'>;

export interface Settings {
  /** Whether others can see when the user was last active. */
  lastSeen: boolean;
}

interface RequestOptions {
  body?: object;
  signal?: AbortSignal;
  /**
   * Marks a POST that changes nothing. Every other request except GET is a write, and carries the time at which it was
   * sent.
   */
  readOnly?: boolean;
  /** Identifies the data that a write changes, if its path does not. Writes to one target are kept in order. */
  target?: string;
}

// Caches parsed bodies: a superseded write shares the later write's response, whose body can be read only once.
const bodies = new WeakMap<Response, Promise<unknown>>();

export class Api {
  #servers: Servers;
  #tokens: Tokens;
  #clock: Clock;
  #onUnknown: ApiOptions['onUnknown'];
  #askTimeAt = 0;
  #writes = new Writes<Response>();

  constructor({ server, token, onUnknown }: ApiOptions, tokens = new Tokens(token), clock = new Clock()) {
    this.#servers = new Servers(server);
    this.#tokens = tokens;
    this.#clock = clock;
    this.#onUnknown = onUnknown;
  }

  /** Returns the current presence of any number of users. */
  async read(users: readonly string[]): Promise<Presence[]> {
    return this.#items('/v1/presence', [...new Set(users.map((user) => spelled(user)))]);
  }

  /**
   * Returns the id of each user, in order. Nodes store no names, so `blocked` and the feed of a whole tenant contain
   * only these ids.
   */
  ids(users: readonly string[]): Promise<UserId[]> {
    return this.#items('/v1/ids', users);
  }

  /** Explains why a user has a certain presence, now or at a past moment. */
  async explain({ user, viewer, at, if: assumptions = [], timeZone = localZone() }: ExplainOptions = {}): Promise<Explanation> {
    const query = new URLSearchParams(assumptions.map((assumption) => ['if', assumption]));
    const given = { user, viewer, at: at instanceof Date ? at.toISOString() : at, tz: timeZone };
    for (const [name, value] of Object.entries(given)) if (value) query.set(name, value);
    return this.#json('GET', `/v1/explain?${query}`);
  }

  /** Publishes without a connection. An application must set `user`. A `client` source needs a connection. */
  publish(source: Exclude<Source, { source: 'client' }>): Promise<{ version: string; durability: number; refused?: string[]; ignored?: string[]; unknown?: string[] }> {
    const { user = '', key = source.source === 'location' ? 'manual' : '' } = source as { user?: string; key?: string };
    return this.#write('POST', '/v1/publish', { body: onWire(source), target: JSON.stringify([source.source, key, user]) });
  }

  /** Returns the people whom the user has blocked. They see the user as offline. */
  async blocked(): Promise<string[]> {
    return (await this.#json<{ users: string[] }>('GET', '/v1/me/blocks')).users;
  }

  async block(user: string): Promise<void> {
    await this.#write('PUT', `/v1/me/blocks/${encodeURIComponent(spelled(user))}`);
  }

  async unblock(user: string): Promise<void> {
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
  async *changes({ users, after, signal }: { users?: readonly string[]; after?: string; signal?: AbortSignal } = {}): AsyncGenerator<FeedChange, void> {
    const given = users?.map((user) => spelled(user));
    let names: Map<string, string | undefined> | undefined;
    for (let tries = 0; !signal?.aborted; ) {
      try {
        if (given) names ??= await this.#feedUsers(given);
        const query = new URLSearchParams({ follow: 'true', checkpoints: 'true', ...(after && { after }) });
        if (names && names.size <= NAMED) for (const id of names.keys()) query.append('user', id);
        const answer = await this.#once('GET', `/v1/changes?${query}`, { signal });
        for await (const line of lines(answer.body!)) {
          tries = 0;
          if (line.error) throw new PresenceError(line.error);
          after = line.token;
          if (!line.item || (names && !names.has(line.item.user))) continue;
          const userName = names?.get(line.item.user);
          if (userName) line.item.userName = userName;
          yield line as FeedChange;
        }
      } catch (err) {
        if (signal?.aborted) return;
        const { code, retryAfterMs = 0 } = errorOf(err, 'no_answer');
        if (code === 'token_expired') this.#tokens.spend();
        else if (code !== 'no_answer' && !retryAfterMs && code !== 'moved') throw err;
        await pause(Math.max(retryAfterMs, backoff(tries++)), signal);
      }
    }
  }

  /** Sends a GET for a path of the node, with the token and the retries of the other methods. */
  get(path: string, signal?: AbortSignal): Promise<Response> {
    return this.#request('GET', path, { signal });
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
    if (method === 'GET' || options.readOnly) return this.#repeat(() => this.#once(method, path, options));
    return this.#writes.run(options.target ?? path, (send) => this.#repeat(() => this.#once(method, path, options, send)));
  }

  // Retries once after an invalid token or a temporary fault. `rate_limited` and `moved` are retried repeatedly,
  // because another request may have used up the allowance, and timers can fire early.
  async #repeat(attempt: () => Promise<Response>): Promise<Response> {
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
          this.#tokens.spend();
          continue;
        }
        const wait = retryAfterMs + Math.random() * SPREAD * tries++;
        waited += wait;
        if (waited > LATEST) throw err;
        await pause(wait);
      }
    }
  }

  // Makes one attempt of a request. `send` is set only for a write.
  async #once(method: string, path: string, { body, signal }: RequestOptions = {}, send?: Send<Response>): Promise<Response> {
    const headers: Record<string, string> = { Authorization: `Bearer ${await (send ? this.#tokens.forWrite() : this.#tokens.get())}` };
    const server = this.#servers.present;
    const dated = send && (await this.#knowsTime(server, headers));
    if (body) headers['Content-Type'] = 'application/json';
    const request = async (): Promise<Response> => {
      if (dated) headers['Rollcall-Sent-At'] = String(this.#clock.next());
      const answer = await this.#fetch(server + path, { method, headers, body: body && JSON.stringify(body), signal });
      if (answer.ok) return answer;
      throw this.#tokens.explain(await refusal(answer, `${method} ${path}`));
    };
    return send ? send(request) : request();
  }

  // Reports whether the cluster's time is known, fetching it if needed. Older nodes do not return it, and get writes
  // without a timestamp.
  async #knowsTime(server: string, headers: Record<string, string>): Promise<boolean> {
    if (this.#clock.age <= MAX_SAMPLE_AGE) return true;
    if (Date.now() < this.#askTimeAt) return false;
    const answer = await this.#fetch(`${server}/v1/time`, { headers: { ...headers } });
    if (answer.status === 200) {
      const told = (await answer.json().catch(() => undefined)) as { time?: unknown } | undefined;
      if (this.#clock.observe(told?.time)) return true;
    } else {
      const err = await refusal(answer, 'GET /v1/time');
      if (UNAVAILABLE.includes(answer.status) && (err.code === 'no_answer' || err.code === 'going_away')) throw err;
    }
    this.#askTimeAt = Date.now() + NO_TIME_PAUSE;
    return false;
  }

  async #fetch(url: string, init: RequestInit): Promise<Response> {
    let answer: Response;
    try {
      answer = await fetch(url, init);
    } catch (err) {
      this.#servers.next(0); // try another node of the cluster next time
      throw new PresenceError({ code: 'no_answer', message: `${url}: ${(err as Error).message}: check server, and the node's --origin` });
    }
    this.#clock.observe(Number(answer.headers.get('Rollcall-Time')));
    return answer;
  }
}

async function refusal(answer: Response, request: string): Promise<PresenceError> {
  const { error } = (await answer.json().catch(() => ({}))) as { error?: Failure };
  return new PresenceError(error ?? { code: 'no_answer', message: `${request} answered ${answer.status}` });
}

// A machine without a time zone reports Etc/Unknown, which nodes do not accept.
function localZone(): string | undefined {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return timeZone === 'Etc/Unknown' ? undefined : timeZone;
}

type Line = Partial<FeedChange> & { error?: Failure };

async function* lines(body: ReadableStream<Uint8Array>): AsyncGenerator<Line, void> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  try {
    for (let text = ''; ; ) {
      const { done, value } = await reader.read();
      if (done) return;
      text += decoder.decode(value, { stream: true });
      const whole = text.split('\n');
      text = whole.pop()!;
      for (const line of whole) if (line.trim()) yield JSON.parse(line) as Line;
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    signal?.addEventListener('abort', () => (clearTimeout(timer), resolve()), { once: true });
  });
}
