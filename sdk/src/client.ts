import { followInput, followLife } from './activity.js';
import { Api, type ApiOptions } from './api.js';
import { notify } from './callbacks.js';
import { Clock } from './clock.js';
import { withStale, type WatchedPresence } from './stale.js';
import { unreachable } from './diagnosis.js';
import { endedAt, endedBy, endpointOf, markEnded } from './endpoint.js';
import { deliberate, otherUser, PresenceError, revive } from './errors.js';
import { Hub, type Memory, type News } from './hub.js';
import { Ids } from './ids.js';
import { Lingering } from './lingering.js';
import type { DeviceKind, Done, GroupFrame, GroupRequest, Presence, Source } from './protocol.js';
import { backoff, Servers } from './servers.js';
import type { State } from './state.js';
import { Tabs } from './tabs.js';
import { Tokens } from './tokens.js';
import { badId, parseUser, spelled } from './users.js';

export interface ClientOptions extends ApiOptions {
  /** Whether to show the user as available while this page or program is in use. In pages the default is true. */
  present?: boolean;
  /**
   * The id of this device. Two clients must not use it at once. By default a user's tabs share one id, and a program
   * gets a new one.
   */
  endpoint?: string;
  /** By default Web in browsers and Desktop in programs. */
  device?: DeviceKind;
  /**
   * Connects only to `server`, even if a node that shuts down suggests another. For pages with a restrictive content
   * security policy.
   */
  stay?: boolean;
  /** A WebSocket class for runtimes that lack one, such as Node 20. Pass the class from the package `ws`. */
  WebSocket?: unknown;
}

interface Events {
  state: State;
  error: PresenceError;
  presence: Presence;
  stale: undefined;
  /** For `@rollcall/sdk/groups`. Undefined if another tab has taken over the connection. */
  group: GroupFrame | undefined;
}

type MaybeUser = string | null | undefined;

interface Asked {
  source?: Source | GroupRequest; // undefined for a sign-out
  resolve: (done: Done) => void;
  reject: (err: PresenceError) => void;
}

/** Connects in the background and stays connected until `close` or `signOut`. */
export function connect(options: ClientOptions): Client {
  return new Client(options);
}

export class Client {
  /** The HTTP API with the client's token. Its requests fail with `ended` after a sign-out. */
  readonly api: Api;
  #o: ClientOptions;
  #server: string;
  #tokens: Tokens;
  #clock = new Clock();
  #ids: Ids;
  #tabs?: Tabs;
  #signingOut?: true;
  #state: State = { status: 'connecting' };
  #memory: Memory = { usedAt: Date.now() }; // opening a page counts as user activity
  #watchers = new Map<string, Set<(presence: WatchedPresence) => void>>();
  #latest = new Map<string, WatchedPresence>();
  #lingering = new Lingering((users) => this.#release(users));
  #add = new Set<string>();
  #remove = new Set<string>();
  #asked = new Map<number, Asked>();
  #lastId = 0;
  #listeners: { [E in keyof Events]: Set<(event: Events[E]) => void> } = { state: new Set(), error: new Set(), presence: new Set(), stale: new Set(), group: new Set() };
  #ends: (() => void)[] = [];
  #user?: string; // tenant and user of the first connection
  #warned = new Set<string>(); // error codes that were already written to the console
  #joinedAt?: number;
  #joinAgain?: ReturnType<typeof setTimeout>;

  constructor(options: ClientOptions) {
    this.#o = options;
    this.#server = new Servers(options.server).present; // throws at once for an invalid address
    if (!(options.WebSocket ?? globalThis.WebSocket)) throw new PresenceError({ code: 'bad_option', message: 'this runtime has no WebSocket: pass that of the package ws' });
    this.#tokens = new Tokens(options.token, () => this.#end(otherUser()));
    this.api = new Api(options, this.#tokens, this.#clock);
    this.#ids = new Ids(this.api, {
      found: (ids) => this.#want(ids),
      named: (names) => void this.#checkNames(names),
      error: (err) => this.#report(err),
    });
    if (inPage) {
      const life = {
        sleep: () => this.sleep(),
        wake: () => this.wake(),
        check: () => this.retry(),
        visibility: () => this.#tellHidden(),
        offline: () => this.#tabs?.send({ do: 'offline' }),
        hide: () => this.#leave(),
        show: () => void this.#join(),
      };
      this.#ends.push(followLife(life), followInput(() => this.used()));
    }
    void this.#join();
  }

  /** The current state of the connection. */
  get state(): State {
    return this.#state;
  }

  /**
   * Calls `changed` with each user's presence and then with updates. Returns a function that ends the watch.
   * `undefined` and `null` are ignored. A malformed user throws `bad_id`; in a list it is skipped and reported as an
   * `error` event.
   */
  watch(users: MaybeUser | readonly MaybeUser[], changed: (presence: WatchedPresence) => void): () => void {
    const given = typeof users === 'string' ? [spelled(users)] : [users].flat().filter((user) => user !== undefined && user !== null);
    const parsed = given.map((user) => parseUser(user));
    const malformed = given.filter((_, i) => !parsed[i]);
    const names = new Set(parsed.filter((name) => name !== undefined));
    const watcher = (presence: WatchedPresence) => notify(changed, presence); // a new wrapper each time, since the same function may watch twice
    for (const name of names) {
      const all = this.#watchers.get(name) ?? new Set();
      this.#watchers.set(name, all.add(watcher));
      if (all.size === 1 && !this.#remove.delete(name) && !this.#lingering.take(name)) this.#add.add(name);
    }
    this.#flush();
    const known = new Map([...names].map((name) => [name, this.#latest.get(name)?.version]));
    queueMicrotask(() => {
      if (malformed.length) this.#report(badId(malformed));
      known.forEach((version, name) => {
        const presence = this.#latest.get(name);
        if (presence && presence.version === version && this.#watchers.get(name)?.has(watcher)) watcher(presence);
      });
    });
    return () => {
      for (const name of names) {
        const all = this.#watchers.get(name);
        if (!all?.delete(watcher) || all.size) continue;
        this.#watchers.delete(name);
        if (!this.#add.delete(name)) this.#remove.add(name);
      }
      this.#flush();
    };
  }

  /** Returns the latest presence of a watched user. While updates cannot arrive, it has `stale` set. */
  get(user: MaybeUser): WatchedPresence | undefined {
    return this.#latest.get(user ?? '') ?? this.#latest.get(parseUser(user) ?? '');
  }

  /** Publishes a source of the user's presence. Resolves when the node has stored it. */
  publish(source: Source): Promise<Done> {
    const ask = () => this.#ask(source);
    return this.#tokens.changed === undefined ? ask() : this.#tokens.forWrite().then(ask);
  }

  /** Sends a frame for `@rollcall/sdk/groups`. Use `watchGroup` from there instead. */
  request(frame: GroupRequest): Promise<Done> {
    return this.#ask(frame);
  }

  /**
   * Signals that `token()` may now return another user's token. The next write calls it first, and fails if the user
   * has changed.
   */
  tokenChanged(): void {
    this.#tokens.changed = true;
  }

  /** Reports user activity on this device. In pages this happens automatically on input. */
  used(): void {
    this.#memory.usedAt = Date.now();
    this.#tabs?.send({ do: 'used' });
  }

  /**
   * Reports that this program or its machine is going to sleep. The device counts as gone until `wake`. In pages this
   * is automatic.
   */
  sleep(): void {
    this.#tabs?.sleep();
  }

  wake(): void {
    this.#tabs?.wake();
  }

  /** Tries to reconnect now instead of waiting for the next attempt. */
  retry(): void {
    if (this.#tabs) this.#tabs.send({ do: 'check' });
    else if (this.#state.status === 'waiting') void this.#join();
  }

  /**
   * Adds a listener and returns a function that removes it. The events are `state`, `error` (an error that belongs to
   * no request), `presence` (of any watched user) and `stale` (the `stale` flag has changed for some users).
   */
  on<E extends keyof Events>(event: E, listener: (event: Events[E]) => void): () => void {
    this.#listeners[event].add(listener);
    return () => void this.#listeners[event].delete(listener);
  }

  /** Ends the user's session in all tabs immediately, and closes the client. */
  async signOut(): Promise<void> {
    // The user's other tabs can be found only with a token. Without them no hub would answer the sign-out.
    if (!this.#tabs) await this.#join();
    this.#tabs?.signOut();
    return this.#signOutGroup();
  }

  /** Closes this tab's client. The user stays present for the tenant's grace period, 15 s by default. */
  close(): void {
    this.#end(new PresenceError({ code: 'ended', message: 'the client was closed' }));
  }

  async #signOutGroup(): Promise<void> {
    this.#signingOut = true;
    if (this.#tabs) await this.#ask().catch(() => {});
    this.#signedOut();
  }

  #signedOut(error?: PresenceError): void {
    this.#tokens.refusal = new PresenceError({ code: 'ended', message: 'signed out' });
    this.#end(error ?? this.#tokens.refusal);
  }

  // An ended client holds no lock, so it blocks no other tab.
  #end(error: PresenceError): PresenceError {
    this.#ends.splice(0).forEach((end) => end());
    this.#leave();
    this.#asked.forEach(({ reject }) => reject(error));
    this.#asked.clear();
    this.#enter({ ...this.#state, status: 'ended', error });
    return error;
  }

  #leave(): void {
    clearTimeout(this.#joinAgain);
    this.#tabs?.close();
    this.#tabs = undefined;
  }

  // Joins the user's other tabs. The first token identifies the user.
  async #join(tries = 0): Promise<void> {
    const error = await this.#tokens.get().then(() => undefined, (err: PresenceError) => err);
    clearTimeout(this.#joinAgain);
    if (this.#state.status === 'ended' || this.#tabs) return;
    if (error) {
      const wait = backoff(tries);
      this.#joinAgain = setTimeout(() => this.#join(tries + 1), wait);
      return this.#enter({ status: 'waiting', retryAt: Date.now() + wait, error });
    }
    const { server, stay, endpoint, device = 'process' in globalThis ? 'Desktop' : 'Web', present = inPage } = this.#o;
    const { id, another, shared } = endpointOf(endpoint, this.#server, this.#tokens.owner, [present, device, this.#tokens.rights]);
    if (present) this.#memory.device ??= { source: 'client', availability: 'Available', activity: 'Available' };
    const options = {
      servers: server, stay, tokens: this.#tokens, clock: this.#clock, endpoint: id, another, device,
      WebSocket: (this.#o.WebSocket ?? globalThis.WebSocket) as typeof WebSocket,
    };
    const lead = (tell: (news: News) => void) => new Hub(options, this.#memory, (news) => {
      const fault = news.tell === 'state' && this.#ownFault(news.state);
      if (fault) return this.#end(fault); // only this tab ends; the others continue with their own tokens
      if (news.tell === 'state' && news.state.error?.closeCode === 4403) markEnded(shared, news.state.error);
      tell(news);
    });
    const joinedAt = (this.#joinedAt ??= Math.max(Date.now(), endedAt(shared))); // the clock may have been set back
    const missedEnd = () => !this.#signingOut && endedAt(shared) > joinedAt;
    const endToo = (why?: PresenceError) => (why ? this.#end(why) : this.#signedOut());
    this.#tabs = new Tabs(shared, lead, (news) => (news.tell === 'start' && missedEnd() ? endToo(revive(endedBy(shared!))) : this.#hear(news)));
  }

  // Returns the error that ends this client alone: its token is refused, or the connection is another user's.
  #ownFault({ status, error, tenant, user }: State): PresenceError | undefined {
    if (status === 'connected' && (this.#user ??= `${tenant}/${user}`) !== `${tenant}/${user}`) return otherUser();
    if (status === 'ended' && (error!.closeCode === 4401 || error!.code === 'forbidden')) return error;
  }

  #follow(state: State): void {
    const end = state.status === 'ended' ? state.error : this.#ownFault(state);
    if (end) return deliberate(end) ? this.#signedOut(end) : void this.#end(end);
    this.#enter(state);
    if (state.status === 'waiting' && state.error?.code === 'no_token') this.#tabs?.offer(() => this.#tokens.get());
  }

  #ask(source?: Source | GroupRequest): Promise<Done> {
    if (this.#state.status === 'ended') return Promise.reject(this.#state.error);
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      this.#asked.set(id, { source, resolve, reject });
      this.#say(id, source);
    });
  }

  #say(id: number, source?: Source | GroupRequest): void {
    this.#tabs?.send(!source ? { do: 'signOut', id } : 'watch' in source ? { do: 'group', id, source } : { do: 'publish', id, source });
  }

  // Sends all watch changes made in one turn of the event loop together.
  #flush(): void {
    queueMicrotask(() => {
      if (!this.#add.size && !this.#remove.size) return;
      const [add, remove] = [[...this.#add], [...this.#remove]];
      this.#add.clear();
      this.#remove.clear();
      this.#lingering.keep(remove);
      if (this.#state.status === 'ended') this.#lingering.clear(); // its timer would keep a program running
      this.#want(this.#ids.add(add));
    });
  }

  #release(users: string[]): void {
    users.forEach((user) => this.#latest.delete(user));
    this.#want([], this.#ids.remove(users));
  }

  // A connection watches by id, so only a read can find unknown names. The watch does not wait for this check.
  async #checkNames(names: string[]): Promise<void> {
    if (!this.#o.onUnknown) return;
    const items = await this.api.read(names).catch(() => []);
    const unknown = items.flatMap((item) => (item.unknown && item.userName) || []);
    if (unknown.length && this.#state.status !== 'ended') notify(this.#o.onUnknown, unknown);
  }

  #tellHidden(): void {
    if (inPage) this.#tabs?.send({ do: 'hidden', hidden: document.visibilityState === 'hidden' });
  }

  #want(add: string[], remove: string[] = []): void {
    if (add.length || remove.length) this.#tabs?.send({ do: 'want', add, remove });
  }

  #hear(news: News): void {
    switch (news.tell) {
      case 'start': // a new hub has started and needs this tab's whole state
        this.#markStale();
        this.#tabs?.send({ do: 'want', add: this.#ids.all, remove: [] });
        this.#tellHidden();
        this.#asked.forEach(({ source }, id) => this.#say(id, source));
        this.#emit('group', undefined);
        break;
      case 'group':
        this.#emit('group', news.frame);
        break;
      case 'signOut':
        void this.#signOutGroup();
        break;
      case 'items':
        if (news.items.filter((item) => this.#show(item)).length) this.#emit('stale', undefined);
        break;
      case 'state':
        this.#follow({ ...news.state, error: revive(news.state.error) });
        break;
      case 'device':
        this.#memory = news.memory;
        break;
      case 'error':
        if (news.error.code === 'subscription_limit' && this.#lingering.clear()) this.#want(this.#ids.all); // releasing the lingering users made room, so retry
        else this.#report(revive(news.error)!);
        break;
      case 'answer': {
        const asked = this.#asked.get(news.id);
        this.#asked.delete(news.id);
        if (news.error) asked?.reject(revive(news.error)!);
        else asked?.resolve(news.done!);
        if (asked && news.done?.unknown) notify(this.#o.onUnknown, news.done.unknown);
      }
    }
  }

  // Applies an update under each form in which the app watches the user: id, name, or id with tenant. Reports whether
  // just the `stale` flag has changed for any of them.
  #show(told: WatchedPresence): boolean {
    let marked = false;
    for (const [user, userName] of this.#ids.usersOf(told.user)) {
      const old = this.#latest.get(user);
      if (!old || told.version > old.version) {
        const item = userName ? { ...told, userName } : told;
        const watchers = this.#watchers.get(user);
        this.#latest.set(user, item);
        watchers?.forEach((watcher) => watcher(item));
        if (watchers) this.#emit('presence', item);
      } else if (told.stale !== old.stale) {
        this.#latest.set(user, withStale(old, !!told.stale));
        marked = true;
      }
    }
    return marked;
  }

  #markStale(): void {
    this.#latest.forEach((item, user) => this.#latest.set(user, withStale(item, true)));
    if (this.#latest.size) this.#emit('stale', undefined);
  }

  #enter(state: State): void {
    if (this.#state.status === 'ended') return;
    this.#state = state;
    if (state.status === 'connected') this.#want(this.#ids.online(state.tenant ?? this.#tokens.claims.tid));
    else this.#ids.offline();
    if (state.status === 'ended') {
      this.#lingering.clear();
      this.#markStale();
    }
    const leadersToken = this.#tabs && !this.#tabs.leads && state.error?.code.includes('token');
    if (state.error && (state.status === 'ended' || !this.#user) && !leadersToken) void this.#warn(state.error);
    this.#emit('state', state);
  }

  #report(error: PresenceError): void {
    if (!this.#listeners.error.size) void this.#warn(error);
    this.#emit('error', error);
  }

  // Writes the first error of each code to the console.
  async #warn(error: PresenceError): Promise<void> {
    const { code, closeCode, message } = error;
    if (deliberate(error) || this.#warned.has(code)) return;
    this.#warned.add(code);
    const text = closeCode === 1006 ? await unreachable(this.#server) : message;
    console.warn(`rollcall: ${text}${/\(\w+\)$/.test(text) ? '' : ` (${code})`}`); // the text of a close already ends with its code
  }

  #emit<E extends keyof Events>(event: E, value: Events[E]): void {
    this.#listeners[event].forEach((listener) => notify(listener, value));
  }
}

const inPage = typeof document === 'object' && typeof window === 'object';
