import { followInput, followLife } from './activity.js';
import { Api, type ApiOptions } from './api.js';
import { Attention, type WatchOptions } from './attention.js';
import { notify } from './callbacks.js';
import { Clock } from './clock.js';
import { withStale, type WatchedPresence } from './stale.js';
import { unreachable } from './diagnosis.js';
import { canShare, endedAt, endedBy, endpointOf, markEnded } from './endpoint.js';
import { deliberate, otherUser, PresenceError, revive, tokenTrouble } from './errors.js';
import { Http } from './http.js';
import { Hub, type Memory, type News } from './hub.js';
import { Ids } from './ids.js';
import { Lingering } from './lingering.js';
import type { Changed, DeviceKind, Done, Failure, GroupFrame, GroupRequest, Presence, Source } from './protocol.js';
import { Raw } from './raw.js';
import { TIMEOUT } from './requests.js';
import type { RoomNews, Wish } from './roomshare.js';
import { backoff, Servers } from './servers.js';
import type { State } from './state.js';
import { Tabs } from './tabs.js';
import { Timers } from './timers.js';
import { Tokens } from './tokens.js';
import { badId, isId, parseUser, spelled, type User } from './users.js';
import { Wishes } from './wishes.js';

export interface ClientOptions extends ApiOptions {
  /**
   * Whether to show the user as available while this page or program is in use. In pages the default is true. With
   * `false` the client only listens in rooms, until it publishes a device.
   */
  present?: boolean;
  /**
   * The id of this device. Two clients must not use it at once. By default a user's tabs share one id, and a program
   * gets a new one.
   */
  endpoint?: string;
  /** By default Web in browsers, Mobile in React Native, and Desktop in programs. */
  device?: DeviceKind;
  /**
   * Connects only to `server`, even if a node that shuts down suggests another. For pages with a restrictive content
   * security policy.
   */
  stay?: boolean;
  /** Turns on the event `changed`. The client then also watches its own user. */
  changeNotices?: boolean;
  /** A WebSocket class to use instead of the runtime's own, such as that of the package `ws`. */
  WebSocket?: unknown;
}

interface Events {
  state: State;
  error: PresenceError;
  presence: Presence;
  stale: undefined;
  changed: Changed;
  /** For `@rollcall/sdk/groups`. Undefined if another tab has taken over the connection. */
  group: GroupFrame | undefined;
  /** The same for `@rollcall/sdk/rooms`. */
  room: RoomNews | undefined;
}

type MaybeUser = User | null | undefined;

interface Asked {
  source?: Source | GroupRequest | 'background'; // undefined for a sign-out
  until: number;
  timer: ReturnType<typeof setTimeout>;
  resolve: (done: Done) => void;
  reject: (err: PresenceError) => void;
}

/** Connects in the background and stays connected until `close` or `signOut`. */
export function connect(options: ClientOptions): Client {
  return new Client(options);
}

export class Client extends Raw {
  /** The HTTP API with the client's token. Its requests fail with `ended` after a sign-out. */
  readonly api: Api;
  #o: ClientOptions;
  #server: string;
  #servers: Servers; // for HTTP requests, which follow the connection to its node
  #http: Http;
  #tokens: Tokens;
  #clock = new Clock();
  #ids: Ids;
  #tabs?: Tabs;
  #signingOut?: true;
  #asleep = false;
  #backgroundUntil = 0; // in Unix ms; 0 in the foreground
  #attention = new Attention(pageIsHidden(), () => this.#tellHidden());
  #heardHub = false;
  #tokenDue: boolean | string = false; // set by `tokenChanged`; then the token, until the hub has confirmed it
  #state: State = { status: 'connecting' };
  #memory: Memory = { usedAt: Date.now() }; // opening a page counts as user activity
  #watchers = new Map<string, Set<(presence: WatchedPresence) => void>>();
  #latest = new Map<string, WatchedPresence>();
  #lingering = new Lingering((users) => this.#release(users));
  #add = new Set<string>();
  #remove = new Set<string>();
  #asked = new Map<number, Asked>();
  #lastId = 0;
  #wishes = new Wishes((wishes, unseen) => this.#tabs?.send({ do: 'rooms', wishes, unseen }));
  #listeners: { [E in keyof Events]: Set<(event: Events[E]) => void> } = { state: new Set(), error: new Set(), presence: new Set(), stale: new Set(), changed: new Set(), group: new Set(), room: new Set() };
  #ends: (() => void)[] = [];
  #welcomed = false;
  #following = false; // no notice of a change was missed since the event `changed` last named everything
  #warned = new Set<string>(); // error codes that were already written to the console
  #joinedAt?: number;
  #timers = new Timers<'join' | 'token'>();

  constructor(options: ClientOptions) {
    super();
    this.#o = options;
    this.#servers = new Servers(options.server, options.stay); // throws at once for an invalid address
    this.#server = this.#servers.present;
    this.#http = new Http(this.#servers, this.#clock);
    if (!(options.WebSocket ?? globalThis.WebSocket)) throw new PresenceError({ code: 'bad_option', message: 'this runtime has no WebSocket: pass that of the package ws' });
    this.#tokens = new Tokens(options.token, { identify: (token) => identify(this.#http, token), foreign: () => this.#end(otherUser()) });
    this.api = new Api(options, this.#tokens, this.#clock, this.#http);
    if (options.present ?? inPage) this.#memory.device = { source: 'client', availability: 'Available', activity: 'Available' };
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
        visibility: () => this.#attention.setHidden(pageIsHidden()),
        offline: () => this.#tabs?.send({ do: 'offline' }),
        hide: () => this.#leave(true),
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
   * `error` event. Unless the watch is `quiet`, updates arrive at once also while nobody looks.
   */
  watch(users: MaybeUser | readonly MaybeUser[], changed: (presence: WatchedPresence) => void, options?: WatchOptions): () => void {
    const end = this.#watch(users, changed);
    const watchesSomebody = [users].flat().some((user) => parseUser(user));
    if (watchesSomebody) this.#attention.add(end, options);
    return () => {
      end();
      this.#attention.remove(end);
    };
  }

  #watch(users: MaybeUser | readonly MaybeUser[], changed: (presence: WatchedPresence) => void): () => void {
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
    return this.#latest.get(String(user ?? '')) ?? this.#latest.get(parseUser(user) ?? '');
  }

  /** Publishes a source of the user's presence. Resolves when the node has stored it, and gives up after 20 s. */
  publish(source: Source<User>): Promise<Done> {
    const until = Date.now() + TIMEOUT;
    const ask = () => {
      const done = this.#ask(source as Source, until);
      if (source.source === 'client' && this.#backgroundUntil) this.wake();
      return done;
    };
    if (this.#tokens.changed === undefined) return ask();
    // A check that no node answers must not fail a write that waits for the connection anyway.
    return this.#tokens.forWrite().then(ask, (err: PresenceError) => (err.code === 'no_answer' ? ask() : Promise.reject(err)));
  }

  /** Sends a frame for `@rollcall/sdk/groups`. Use `watchGroup` from there instead. */
  request(frame: GroupRequest): Promise<Done> {
    return this.#ask(frame);
  }

  /** Sets or withdraws what `owner` asks of a room, for `@rollcall/sdk/rooms`. Use `enterRoom` from there instead. */
  wish(owner: object, wish: Wish | undefined): void {
    this.#wishes.set(owner, wish);
  }

  /**
   * Signals that `token()` returns a new token, for example with another grant. The client fetches it and gives it to
   * the connection of all tabs, or ends if it is another user's. With `lazy`, only the next write fetches and checks it.
   */
  tokenChanged({ lazy = false } = {}): void {
    this.#tokens.changed = true;
    if (lazy || this.#state.status === 'ended') return;
    this.#tokenDue = true;
    void this.#passToken();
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
    this.#asleep = true;
    this.#tabs?.sleep();
  }

  /**
   * Reports that a phone's app has left the screen. The device is Away for `ms`, at most a day, and needs no connection.
   * Resolves within 10 s, once the connection is closed. If the node could not be told, the event `error` says why.
   */
  async background(ms: number): Promise<void> {
    if (!(ms >= 1)) throw new PresenceError({ code: 'bad_option', message: `the time in the background must be at least 1 ms, not ${ms}` });
    this.#backgroundUntil = Date.now() + Math.round(Math.min(ms, Number.MAX_SAFE_INTEGER / 2));
    const closed = this.#ask('background');
    this.#lingering.clear();
    this.#timers.clear('token');
    if (!this.#tabs && this.#state.status !== 'connecting') void this.#join();
    await closed.catch((err: PresenceError) => this.#state.status === 'ended' || this.#report(err));
  }

  /** Ends `sleep` and `background`, and reconnects at once if there is no connection. */
  wake(): void {
    const returns = !!this.#backgroundUntil;
    this.#asleep = false;
    this.#backgroundUntil = 0;
    this.#asked.forEach(({ source }, id) => source === 'background' && this.#settle(id)?.resolve({ type: 'done', id }));
    this.#tabs?.wake();
    if (returns && !this.#tabs) void this.#join();
    else if (returns && this.#tokenDue) void this.#passToken();
  }

  /**
   * Reports whether nobody looks at this program. In pages this is automatic. A hidden client goes quiet, unless it has a
   * watch or a `presence` listener without the option `quiet`.
   */
  setHidden(hidden: boolean): void {
    this.#attention.setHidden(hidden);
    this.#attention.allowQuiet();
  }

  /** Tries to reconnect now instead of waiting for the next attempt. */
  retry(): void {
    if (this.#tabs) this.#tabs.send({ do: 'check' });
    else if (this.#state.status === 'waiting') void this.#join();
  }

  /**
   * Adds a listener and returns a function that removes it. The events are `state`, `error` (an error that belongs to
   * no request), `presence` (of any watched user) and `stale` (the `stale` flag has changed for some users). With
   * `changeNotices`, `changed` names what to read again; each new connection counts as a change of everything.
   * A listener of `presence` takes the options of a watch. The other events never wait.
   */
  on<E extends keyof Events>(event: E, listener: (event: Events[E]) => void, options?: WatchOptions): () => void {
    const getsUpdates = event === 'presence' || event === 'group';
    this.#listeners[event].add(listener);
    if (getsUpdates) this.#attention.add(listener, options);
    return () => {
      this.#listeners[event].delete(listener);
      if (getsUpdates) this.#attention.remove(listener);
    };
  }

  /** Ends the user's session in all tabs immediately, and closes the client. */
  async signOut(): Promise<void> {
    // The user's other tabs can be found only with a token. Without them no hub would answer the sign-out.
    if (!this.#tabs) await this.#join();
    this.#tabs?.signOut();
    return this.#signOutGroup();
  }

  /** Closes this tab's client, and leaves its rooms. The user stays present for the tenant's grace period, 15 s by default. */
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
    this.#wishes.end();
    this.#leave();
    this.#asked.forEach((_, id) => this.#settle(id)?.reject(error));
    this.#enter({ ...this.#state, status: 'ended', error });
    return error;
  }

  #leave(navigates = false): void {
    this.#timers.clearAll();
    this.#tabs?.close(navigates);
    this.#tabs = undefined;
  }

  // Gets the first token, and asks a node whose it is, in order to find that user's other tabs.
  async #join(tries = 0): Promise<void> {
    const began = Date.now();
    const error = await this.#tokens.get().then(() => undefined, (err: PresenceError) => err);
    if (!error && this.#shares && !this.#tokens.identity) await this.#tokens.identify(this.#tokens.current).catch(() => {});
    this.#timers.clear('join');
    if (this.#state.status === 'ended' || this.#tabs) return;
    if (!error) return this.#meetTabs(began);
    if (this.#backgroundUntil) {
      this.#enter({ status: 'background' });
      return this.#asked.forEach((_, id) => this.#fail(id, error));
    }
    const wait = backoff(tries);
    this.#timers.after('join', wait, () => void this.#join(tries + 1));
    this.#enter({ status: 'waiting', retryAt: Date.now() + wait, error });
  }

  // Only a JWT shows its rights, in which the tabs of one connection must agree.
  get #shares(): boolean {
    return !this.#o.endpoint && canShare() && !!this.#tokens.claims.exp;
  }

  // A tab whose user is still unknown connects alone. The welcome tells the user, and the tab then joins the others
  // before it has sent anything else.
  #meetTabs(began: number): void {
    const { endpoint, device = usualDevice(), present = inPage } = this.#o;
    const changeNotices = this.#o.changeNotices || undefined;
    const owner = this.#shares ? this.#tokens.identity : undefined;
    const provisional = this.#shares && !owner;
    const { id, another, shared } = endpointOf(endpoint, this.#server, owner, [present, device, this.#tokens.rights, ...(changeNotices ? ['notices'] : [])]);
    const options = {
      servers: this.#servers, tokens: this.#tokens, clock: this.#clock, endpoint: id, another, device, absent: this.#o.present === false, changeNotices,
      WebSocket: (this.#o.WebSocket ?? globalThis.WebSocket) as typeof WebSocket,
    };
    const lead = (tell: (news: News) => void) => new Hub({ ...options, takesOver: this.#heardHub }, this.#memory, (news) => {
      const fault = news.tell === 'state' && this.#ownFault(news.state);
      if (fault) return this.#end(fault); // only this tab ends; the others continue with their own tokens
      if (provisional && news.tell === 'state' && news.state.status === 'connected') {
        this.#servers.use(news.state.server!);
        this.#leave();
        return this.#meetTabs(began);
      }
      if (news.tell === 'state' && news.state.error?.closeCode === 4403) markEnded(shared, news.state.error);
      tell(news);
    });
    if (shared) this.#joinedAt ??= endedAt(shared) > Date.now() ? endedAt(shared) : began; // the clock may have been set back
    const missedEnd = () => !this.#signingOut && endedAt(shared) > (this.#joinedAt ?? Infinity);
    const endToo = (why?: PresenceError) => (why ? this.#end(why) : this.#signedOut());
    this.#tabs = new Tabs(shared, lead, (news) => (news.tell === 'start' && missedEnd() ? endToo(revive(endedBy(shared!))) : this.#hear(news)));
    if (this.#asleep) this.#tabs.sleep();
    if (this.#signingOut) this.#tabs.signOut();
  }

  // Gives this tab's token to the hub.
  async #passToken(tries = 0): Promise<void> {
    try {
      const token = await (this.#tokenDue ? this.#tokens.forWrite() : this.#tokens.own());
      this.#tokenDue &&= token;
      this.#tabs?.send({ do: 'token', token, changed: !!this.#tokenDue });
    } catch (err) {
      if (this.#state.status === 'ended' || !this.#tokenDue) return;
      if (!tries) this.#report(err as PresenceError);
      this.#tokens.spend();
      if (!this.#backgroundUntil) this.#timers.after('token', backoff(tries), () => void this.#passToken(tries + 1));
    }
  }

  // Returns the error that ends this client alone: its token is refused, or the connection is another user's.
  #ownFault({ status, error, tenant, user }: State): PresenceError | undefined {
    if (status === 'connected' && (this.#tokens.identity ??= `${tenant}/${user}`) !== `${tenant}/${user}`) return otherUser();
    if (status === 'ended' && (tokenTrouble(error) || error!.code === 'forbidden')) return error;
  }

  #follow(state: State): void {
    const end = state.status === 'ended' ? state.error : this.#ownFault(state);
    if (end) return deliberate(end) ? this.#signedOut(end) : void this.#end(end);
    const again = tokenTrouble(this.#state.error);
    this.#enter(state);
    if (state.status !== 'waiting' || !tokenTrouble(state.error)) return;
    const tokens = this.#tokens;
    if (state.error!.code === 'no_token') return this.#tabs?.offer(() => tokens.get());
    tokens.refuse(); // it is probably as old as the leader's
    if (again) this.#tabs?.offer(async () => tokens.identify(await tokens.get())); // tabs with stale tokens must not take turns
  }

  #ask(source?: Asked['source'], until = Date.now() + TIMEOUT): Promise<Done> {
    if (this.#state.status === 'ended') return Promise.reject(this.#state.error);
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.#fail(id, new PresenceError({ code: 'no_answer', message: 'the node does not answer' })), until - Date.now());
      const asked = { source, until, timer, resolve, reject };
      this.#asked.set(id, asked);
      this.#say(id, asked);
    });
  }

  #say(id: number, { source, until }: Asked): void {
    if (source === 'background') return this.#tabs?.send({ do: 'background', id, until: this.#backgroundUntil });
    this.#tabs?.send(!source ? { do: 'signOut', id } : 'watch' in source ? { do: 'group', id, source } : { do: 'publish', id, source, until });
  }

  #settle(id: number): Asked | undefined {
    const asked = this.#asked.get(id);
    this.#asked.delete(id);
    clearTimeout(asked?.timer);
    return asked;
  }

  // A request that got no answer names what keeps the client from connecting.
  #fail(id: number, error: PresenceError): void {
    const cause = error.code === 'no_answer' && this.#state.error;
    this.#settle(id)?.reject(cause ? new PresenceError({ code: 'no_answer', message: `not connected: ${described(cause)}` }) : error);
  }

  // Sends all watch changes made in one turn of the event loop together.
  #flush(): void {
    queueMicrotask(() => {
      if (!this.#add.size && !this.#remove.size) return;
      const [add, remove] = [[...this.#add], [...this.#remove]];
      this.#add.clear();
      this.#remove.clear();
      this.#lingering.keep(remove);
      if (this.#state.status === 'ended' || this.#backgroundUntil) this.#lingering.clear(); // its timer would keep a program running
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
    const { hidden, quiet } = this.#attention;
    this.#tabs?.send({ do: 'hidden', hidden, quiet });
  }

  #want(add: string[], remove: string[] = []): void {
    if (add.length || remove.length) this.#tabs?.send({ do: 'want', add, remove });
  }

  #hear(news: News): void {
    switch (news.tell) {
      case 'start': // a new hub has started and needs this tab's whole state
        this.#markStale();
        this.#following = false;
        this.#tabs?.send({ do: 'want', add: this.#ids.all, remove: [] });
        this.#tellHidden();
        if (this.#tokenDue || (this.#tokens.claims.sees && !this.#tabs?.leads)) void this.#passToken();
        this.#asked.forEach((asked, id) => this.#say(id, asked));
        if (this.#backgroundUntil) this.#tabs?.send({ do: 'background', id: 0, until: this.#backgroundUntil });
        this.#emit('group', undefined);
        this.#emit('room', undefined);
        this.#wishes.repeat();
        break;
      case 'room':
        this.#emit('room', news.news);
        break;
      case 'group':
        this.#emit('group', news.frame);
        break;
      case 'changed':
        news.kinds.forEach((kind) => this.#emit('changed', kind));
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
      case 'token':
        if (news.token === this.#tokenDue) this.#tokenDue = false;
        if (!this.#tokenDue) this.#tokens.adopt(news.token);
        break;
      case 'device':
        this.#heardHub = true;
        if (news.tab) this.#memory.device = news.memory.device; // a new tab keeps its own time of use
        else this.#memory = news.memory;
        break;
      case 'error':
        if (news.error.code === 'subscription_limit' && this.#lingering.clear()) this.#want(this.#ids.all); // releasing the lingering users made room, so retry
        else this.#report(revive(news.error)!);
        break;
      case 'answer': {
        if (news.error) return this.#fail(news.id, revive(news.error)!);
        const asked = this.#settle(news.id);
        asked?.resolve(news.done!);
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
    const lasting = state.status === 'ended' || !this.#welcomed || (state.status === 'waiting' && tokenTrouble(this.#state.error));
    this.#state = state;
    const watchesSelf = state.status === 'connected' && !this.#welcomed && this.#o.changeNotices && isId(state.user!); // an application has no account
    if (watchesSelf) this.#watch(state.user, () => {});
    this.#welcomed ||= state.status === 'connected';
    if (state.status === 'connected') this.#servers.use(state.server!);
    if (state.status === 'connected') this.#want(this.#ids.online(state.tenant ?? this.#tokens.claims.tid));
    else this.#ids.offline();
    if (state.status === 'ended') {
      this.#lingering.clear();
      this.#markStale();
    }
    const leadersToken = this.#tabs && !this.#tabs.leads && state.error?.code.includes('token');
    if (state.error && lasting && !leadersToken) void this.#warn(state.error);
    this.#emit('state', state);
    this.#followChanges(state.status === 'connected');
  }

  #followChanges(connected: boolean): void {
    const missed = connected && !this.#following && this.#o.changeNotices;
    this.#following = connected;
    if (missed) this.#hear({ tell: 'changed', kinds: ['directory', 'account'] });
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
    console.warn(`rollcall: ${described({ code, message: closeCode === 1006 ? await unreachable(this.#server) : message })}`);
  }

  #emit<E extends keyof Events>(event: E, value: Events[E]): void {
    this.#listeners[event].forEach((listener) => notify(listener, value));
  }
}

// The text of a close already ends with its code.
const described = ({ code, message }: Failure) => (/\(\w+\)$/.test(message) ? message : `${message} (${code})`);

function usualDevice(): DeviceKind {
  if (globalThis.navigator?.product === 'ReactNative') return 'Mobile';
  return 'process' in globalThis ? 'Desktop' : 'Web';
}

// Returns a token's `tenant/user`. An application has none.
async function identify(http: Http, token: string): Promise<string | undefined> {
  const { response, refusal } = await http.send('/v1/me', { headers: { Authorization: `Bearer ${token}` } });
  if (refusal && (response.status === 401 || refusal.retryAfterMs)) throw refusal;
  const { tenant, user } = ((await response.json().catch(() => {})) ?? {}) as Partial<State>;
  return user && `${tenant}/${user}`;
}

const inPage = typeof document === 'object' && typeof window === 'object';

const pageIsHidden = () => inPage && document.visibilityState === 'hidden';
