// The hub holds one user's connection for all tabs of a browser. It tracks which tab watches which users, and spreads
// the watches over as many endpoints as needed.

import type { Clock } from './clock.js';
import { withStale, type WatchedPresence } from './stale.js';
import { errorOf, PresenceError, tokenTrouble } from './errors.js';
import { GroupShare } from './groupshare.js';
import type { Changed, Device, DeviceKind, Done, Failure, GroupFrame, GroupRequest, Presence, Source } from './protocol.js';
import { RoomShare, type RoomNews, type Wish } from './roomshare.js';
import type { Servers } from './servers.js';
import type { State } from './state.js';
import { Stream } from './stream.js';
import { Timers } from './timers.js';
import type { Tokens } from './tokens.js';

const ROOM = 1_000; // users that one endpoint may watch, unless the tenant allows fewer
const MOST = 6; // maximum endpoints that the hub uses; a user may have 20 in total
const QUIET_AFTER = 5_000; // ms until the connection goes quiet, since people often come back to a tab at once
const SUSPENDED_AFTER = 150_000; // ms of silence after which a tab does not run; a hidden one pings at least once a minute

/** A message from a tab to the hub. */
export type Command = { tab: string } & (
  | { do: 'want'; add: string[]; remove: string[] }
  | { do: 'publish'; id: number; source: Source; until: number }
  | { do: 'token'; token: string; changed: boolean } // unless `changed`, it counts only if it has a newer grant
  | { do: 'group'; id: number; source: GroupRequest }
  | { do: 'rooms'; wishes: Wish[]; unseen: string[] }
  | { do: 'used' }
  | { do: 'awake'; awake: boolean }
  | { do: 'background'; id: number; until: number }
  | { do: 'hidden'; hidden: boolean; quiet: boolean }
  | { do: 'check' | 'offline' | 'ping' }
  | { do: 'signOut'; id: number }
);

/** A message from the hub to the tabs. If `tab` is set, it is only for that tab. */
export type News = { tab?: string } & (
  | { tell: 'start' }
  | { tell: 'signOut' } // from a tab of another group
  | { tell: 'items'; items: WatchedPresence[] }
  | { tell: 'group'; frame: GroupFrame }
  | { tell: 'room'; news: RoomNews }
  | { tell: 'changed'; kinds: Changed[] }
  | { tell: 'state'; state: State }
  | { tell: 'answer'; id: number; done?: Done; error?: Failure }
  | { tell: 'token'; token: string }
  | { tell: 'device'; memory: Memory }
  | { tell: 'error'; error: Failure }
);

/** The state that the next hub needs when the current hub's tab is closed. */
export interface Memory {
  device?: Device;
  usedAt: number;
}

export interface HubOptions {
  /** Another hub has served this tab before. */
  takesOver?: boolean;
  /** Each connection begins at its present address. */
  servers: Servers;
  tokens: Tokens;
  clock: Clock;
  endpoint: string;
  another?: () => string;
  device: DeviceKind;
  /** The app does not want this connection to show the user. */
  absent?: boolean;
  changeNotices?: true;
  WebSocket: typeof WebSocket;
}

interface Tab {
  users: Set<string>;
  awake: boolean;
  /** Until when it is in the background, in Unix ms. */
  until?: number;
  heardAt: number;
  hidden?: boolean;
  /** Its updates may wait. */
  quiet?: boolean;
  greeted?: boolean;
}

export class Hub {
  #o: HubOptions;
  #tell: (news: News) => void;
  #memory: Memory;
  #tabs = new Map<string, Tab>();
  #streams: { stream: Stream; room: number }[] = [];
  #latest = new Map<string, WatchedPresence>();
  #groups = new GroupShare();
  #rooms = new RoomShare({
    request: (frame) => this.#first.request(frame),
    send: (frame) => this.#first.sendNow(frame),
    tell: (news, tab) => this.#tell({ tell: 'room', tab, news }),
    listens: () => !!this.#o.absent && !this.#memory.device,
  });
  #quiet = false;
  #background?: { until: number; told: Promise<unknown> };
  #timers = new Timers<'place' | 'quiet'>();

  constructor(options: HubOptions, memory: Memory, tell: (news: News) => void) {
    this.#o = options;
    this.#memory = memory;
    this.#tell = tell;
    this.#add();
  }

  get #first(): Stream {
    return this.#streams[0]!.stream;
  }

  knows(tab: string): boolean {
    return this.#tabs.has(tab);
  }

  /** Reports whether a tab other than `than` is awake and could take over the hub. */
  othersAwake(than: string): boolean {
    return [...this.#tabs].some(([tab, { awake }]) => awake && tab !== than);
  }

  take(command: Command): void {
    const { tab } = command;
    const of: Tab = this.#tabs.get(tab) ?? { users: new Set(), awake: true, heardAt: 0 };
    of.heardAt = Date.now();
    this.#tabs.set(tab, of);
    switch (command.do) {
      case 'want':
        this.#want(tab, of, command.add, command.remove);
        break;
      case 'publish':
        this.#answer(tab, command.id, this.#publish(command.source, command.until - Date.now()));
        break;
      case 'token':
        if (command.changed || this.#o.tokens.regrants(command.token)) this.#useToken(command.token);
        break;
      case 'group':
        this.#answer(tab, command.id, this.#group(tab, command.source));
        break;
      case 'rooms':
        this.#rooms.set(tab, command.wishes, command.unseen);
        break;
      case 'used':
        this.#memory.usedAt = Date.now();
        this.#remember();
        if (this.#memory.device) this.#first.used();
        break;
      case 'awake':
        of.awake = command.awake;
        if (of.awake) of.until = undefined;
        this.#first.sleep(!this.othersAwake(''));
        break;
      case 'background':
        of.until = command.until;
        this.#planBackground();
        this.#answer(tab, command.id, Promise.resolve(this.#background?.told).then(() => undefined));
        break;
      case 'hidden':
        of.hidden = command.hidden;
        of.quiet = command.quiet;
        this.#streams.forEach(({ stream }) => stream.attentionChanged());
        break;
      case 'check':
        this.#streams.forEach(({ stream }) => stream.check());
        break;
      case 'offline':
        this.#streams.forEach(({ stream }) => stream.offline());
        break;
      case 'signOut':
        this.#answer(tab, command.id, Promise.all(this.#streams.map(({ stream }) => stream.signOut())).then(() => undefined));
    }
    this.#planBackground();
    this.#planQuiet();
  }

  /** Removes a closed tab and its watches. */
  gone(tab: string): void {
    const users = this.#tabs.get(tab)?.users ?? [];
    this.#tabs.delete(tab);
    this.#drop(users);
    this.#rooms.gone(tab);
    this.#groups.of(tab).forEach((watch) => this.#group(tab, { type: 'unwatchGroup', watch }).catch(() => {}));
    this.#planBackground();
    this.#planQuiet();
  }

  /** Closes the connections and stops messaging the tabs. The device stays present for the tenant's grace period. */
  stop(navigates = false): void {
    this.#tell = () => {};
    this.#timers.clearAll();
    this.#rooms.stop();
    this.#streams.forEach(({ stream }) => stream.stop(undefined, navigates));
  }

  // The connections are in the background if a tab is, and no other tab runs.
  #planBackground(): void {
    const tabs = [...this.#tabs.values()];
    const until = tabs.some((tab) => tab.awake && !tab.until) ? 0 : Math.max(0, ...tabs.map((tab) => tab.until ?? 0));
    if (until === (this.#background?.until ?? 0)) return;
    if (!until) {
      this.#background = undefined;
      this.#streams.forEach(({ stream }) => stream.foreground());
      return this.#place(this.#wanted()); // those who were to be tried again
    }
    this.#timers.clearAll();
    let told!: (closed: unknown) => void;
    this.#background = { until, told: new Promise((resolve) => (told = resolve)) }; // first, since a listener may wake the client
    told(Promise.all(this.#streams.map(({ stream }) => this.#background && stream.background(Math.max(1, until - Date.now())))));
  }

  // The connection is quiet if a tab asks for that, and no other tab that runs needs it prompt.
  #planQuiet(): void {
    const tabs = [...this.#tabs.values()];
    const runs = ({ awake, heardAt }: Tab) => awake && Date.now() - heardAt < SUSPENDED_AFTER;
    const mayWait = tabs.some((tab) => tab.quiet) && tabs.every((tab) => tab.quiet || !runs(tab));
    if (this.#background) return;
    if (!mayWait) {
      this.#timers.clear('quiet');
      this.#setQuiet(false);
    } else if (!this.#quiet && !this.#timers.has('quiet')) {
      this.#timers.after('quiet', QUIET_AFTER, () => this.#setQuiet(true));
    }
  }

  #setQuiet(quiet: boolean): void {
    if (quiet === this.#quiet) return;
    this.#quiet = quiet;
    this.#streams.forEach(({ stream }) => stream.attentionChanged());
  }

  // Every tab takes the token, for its own requests and for the time when it leads.
  #useToken(token: string): void {
    this.#o.tokens.adopt(token);
    this.#tell({ tell: 'token', token });
    for (const { stream } of this.#streams) {
      stream.useToken();
      if (tokenTrouble(stream.state.error)) stream.check();
    }
  }

  async #publish(source: Source, timeout: number): Promise<Done> {
    if (timeout <= 0) throw new PresenceError({ code: 'no_answer', message: 'the node does not answer' });
    if (source.source === 'client') this.#memory.usedAt = Date.now() - ('idleMs' in source ? source.idleMs ?? 0 : 0);
    const done = await this.#first.publish(source, timeout);
    this.#memory.device = this.#first.device;
    this.#rooms.syncAll();
    this.#remember();
    return done;
  }

  async #group(tab: string, request: GroupRequest): Promise<Done | undefined> {
    const answers = await Promise.all(this.#groups.take(tab, request).map((frame) => this.#first.request(frame)));
    return answers.at(-1);
  }

  #remember(): void {
    this.#tell({ tell: 'device', memory: this.#memory });
  }

  #answer(tab: string, id: number, asked: Promise<Done | undefined>): void {
    asked.then(
      (done) => this.#tell({ tell: 'answer', tab, id, done }),
      (err) => this.#tell({ tell: 'answer', tab, id, error: errorOf(err, 'internal').toJSON() }),
    );
  }

  // Watching.

  #want(tab: string, of: Tab, add: string[], remove: string[]): void {
    add.forEach((user) => of.users.add(user));
    this.#drop(remove.filter((user) => of.users.delete(user)));
    this.#place(add);
    const items = add.map((user) => this.#latest.get(user)).filter((item) => item !== undefined);
    if (!of.greeted) this.#tell({ tell: 'device', tab, memory: this.#memory }); // it may lead next
    of.greeted = true;
    this.#tell({ tell: 'state', tab, state: this.#first.shown });
    if (items.length) this.#tell({ tell: 'items', tab, items });
  }

  #drop(users: Iterable<string>): void {
    const wanted = this.#wanted();
    const over = [...users].filter((user) => !wanted.has(user));
    for (const { stream } of this.#streams) {
      stream.watching.drop(over);
      stream.changed();
    }
    while (this.#streams.length > 1 && !this.#streams.at(-1)!.stream.watching.wanted.size) {
      const { stream } = this.#streams.pop()!;
      if (stream.state.status === 'connected') void stream.signOut();
      else stream.stop(); // a late sign-out could end the next stream with this endpoint
    }
  }

  // Assigns each user to the first endpoint that has room.
  #place(users: Iterable<string>): void {
    const left = new Set(users);
    for (const { stream } of this.#streams) stream.watching.wanted.forEach((user) => left.delete(user));
    for (let i = 0; left.size && i < MOST; i++) {
      const { stream, room } = this.#streams[i] ?? this.#add();
      const here = [...left].slice(0, Math.max(0, room - stream.watching.wanted.size));
      if (!here.length) continue;
      stream.watching.want(here);
      here.forEach((user) => left.delete(user));
      stream.changed();
    }
    if (left.size) this.#error({ code: 'subscription_limit', message: `no room to watch ${left.size} more people` });
  }

  #wanted(): Set<string> {
    return new Set([...this.#tabs.values()].flatMap(({ users }) => [...users]));
  }

  #add(): { stream: Stream; room: number } {
    const i = this.#streams.length;
    const { endpoint, another, ...options } = this.#o;
    const name = (id: string) => (i ? `${id}.${i + 1}` : id);
    const stream: Stream = new Stream({
      ...options,
      endpoint: name(endpoint),
      another: another && (() => name(another())),
      servers: options.servers.copy(),
      changeNotices: i ? undefined : options.changeNotices,
      idle: () => Math.max(0, Date.now() - this.#memory.usedAt),
      unseen: () => options.device === 'Mobile' || [...this.#tabs.values()].every(({ hidden }) => hidden),
      quiet: () => this.#quiet,
      on: {
        state: (state) => {
          if (state.status !== 'connected') this.#markStale();
          else if (state.resumed) this.#arrived([...this.#latest.values()].filter(({ user }) => stream.watching.covers(user)));
          if (i) return;
          if (state.status !== 'connected') this.#rooms.lost();
          this.#tell({ tell: 'state', state });
          if (stream.shown.status === 'connected') this.#rooms.connected(stream.lostAt); // a tab may have ended it meanwhile
        },
        items: (items) => this.#arrived(items),
        group: (shared) => this.#groups.spread(shared, (tab, frame) => this.#tell({ tell: 'group', tab, frame })),
        room: (frame) => this.#rooms.receive(frame),
        changed: (kinds) => this.#tell({ tell: 'changed', kinds }),
        renewed: () => i || this.#rooms.retry(),
        listed: () => this.#forget(),
        refused: (users, err) => this.#refused(place, users, err),
        error: (err) => this.#error(err.toJSON()),
      },
    });
    const place = { stream, room: ROOM };
    this.#streams.push(place);
    if (!i) stream.device = this.#memory.device;
    if (this.#background) void stream.background(1);
    else stream.start();
    return place;
  }

  // Forwards each state once, and never an older one after a newer one. Any state also clears the user's `stale` flag.
  #arrived(items: Presence[]): void {
    this.#update(items.flatMap((item) => {
      const old = this.#latest.get(item.user);
      if (!old || item.version > old.version) return item;
      return old.stale ? withStale(old, false) : [];
    }));
  }

  // Marks as stale the users whom no connected stream watches.
  #markStale(): void {
    const live = this.#streams.filter(({ stream }) => stream.shown.status === 'connected');
    const lost = [...this.#latest.values()].filter(({ user, stale }) => !stale && !live.some(({ stream }) => stream.watching.covers(user)));
    this.#update(lost.map((item) => withStale(item, true)));
  }

  #update(items: WatchedPresence[]): void {
    items.forEach((item) => this.#latest.set(item.user, item));
    if (items.length) this.#tell({ tell: 'items', items });
  }

  // A state is kept until the node has removed its user: a user who is watched again before that gets no new snapshot.
  #forget(): void {
    this.#markStale();
    for (const [user, { stale }] of this.#latest) {
      if (stale && !this.#streams.some(({ stream }) => stream.watching.covers(user))) this.#latest.delete(user);
    }
  }

  // Handles a refused watch. If the endpoint is full, the users move to the next one. Any other error is reported, and
  // retried if it has a retry delay.
  #refused(place: { stream: Stream; room: number }, users: string[], err?: PresenceError): void {
    if (!err) {
      place.room = place.stream.watching.wanted.size;
      this.#place(users);
      return;
    }
    this.#markStale();
    this.#error(err.toJSON());
    if (!err.retryAfterMs) return;
    this.#timers.after('place', err.retryAfterMs, () => this.#place(this.#wanted()));
  }

  #error(error: Failure): void {
    this.#tell({ tell: 'error', error });
  }
}
