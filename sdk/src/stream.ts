// One endpoint of the user on a WebSocket (docs/protocol.md).
//
//   connecting -> connected -> waiting (1-30 s, full jitter) -> connecting ..
//                      `-----> ended (signed out, refused, taken over)
//
// A stream resumes by itself: it sends its session and its last received batch, and the node sends the rest. If the
// session is gone, the stream sends its whole watch list again.
//
// In the background it connects only for an errand: a publish, a sign-out, or the farewell that tells the node of the
// background. The app does not see such a connection.

import { onWire } from './calendar.js';
import type { Clock } from './clock.js';
import { errorOf, otherUser, PresenceError, refusesToken } from './errors.js';
import { closeCodes, nodeErrors, type Changed, type ClientFrame, type Device, type DeviceKind, type Done, type GroupFrame, type GroupRequest, type Presence, type RoomFrame, type RoomRequest, type ServerFrame, type Source, type Welcome } from './protocol.js';
import { wireJSON } from './json.js';
import { Liveness } from './liveness.js';
import { Place } from './place.js';
import { Probe } from './probe.js';
import { Receiver } from './receiver.js';
import { Requests } from './requests.js';
import { isOutage, OUTAGE_TRIES, type Servers } from './servers.js';
import type { State } from './state.js';
import { Timers } from './timers.js';
import type { Tokens } from './tokens.js';
import { version } from './version.js';
import { Watching } from './watching.js';

const ANSWER = 10_000; // ms to wait for the welcome, and for any frame after a request
const GONE = 120_000; // ms of silence after which the connection is dropped without a ping, since the machine must have slept
const SETTLED = 10_000; // ms after which a connection counts as stable
const GRACE = 10_000; // ms for which the node keeps the device's session after a lost connection, less a safety margin
const RENEW_AGAIN = 10_000; // ms between attempts to renew a token
const ERRAND_AGAIN = 1_000; // the most ms until an errand whose connection was lost gets its attempt
const LAST_ERRAND = ANSWER + 5_000; // ms for a sign-out from the background: past an address that hangs, but within a tab's timeout
const ENDED = 'ended'; // names a session that cannot be resumed, so that the node knows that the client has states
const MAX_REFUSALS = 3;
const WRITES = ['publish', 'watch', 'unwatch', 'bye']; // frames that carry the time at which they were sent
const REPLIES = ['welcome', 'done', 'error', 'pong']; // frames that prove that the node receives the client's frames
const TENANT = /\/([^/]+)\/[^/]+\/[^/]+\/$/; // extracts the tenant from an endpoint's URL

// In a hidden page Chromium runs a timer only once a minute if it is the fifth in a chain of timers. So each frame of the
// node sets `watchdog`, which begins a new chain, and calls from outside, which may come from any timer, set only `recheck`.
type LifeTimer = 'watchdog' | 'recheck';

export interface StreamOptions {
  servers: Servers;
  tokens: Tokens;
  clock: Clock;
  endpoint: string;
  /** Generates a new endpoint id if the current one is taken. Undefined if the app chose the id. */
  another?: () => string;
  /** The tabs may have states from an earlier connection. */
  takesOver?: boolean;
  device: DeviceKind;
  changeNotices?: true;
  WebSocket: typeof WebSocket;
  /** Returns the ms since the user last used this device. */
  idle: () => number;
  /** Reports whether nobody is looking at this client, so that it may take longer to notice a hung node. */
  unseen: () => boolean;
  /** Reports whether the node may hold this client's updates. */
  quiet: () => boolean;
  on: {
    state(state: State): void;
    items(items: Presence[]): void;
    group(frame: GroupFrame): void;
    room(frame: RoomFrame): void;
    changed(kinds: Changed[]): void;
    /** Called when the node has accepted a new token on the open connection. */
    renewed(): void;
    /** Called when the node has accepted a change of the watch list. */
    listed(): void;
    /** Called when the node refuses to watch these users. `err` is undefined if the endpoint is merely full. */
    refused(users: string[], err: PresenceError | undefined): void;
    error(err: PresenceError): void;
  };
}

export class Stream {
  state: State = { status: 'connecting' };
  /** The state as the app sees it. */
  shown = this.state;
  device?: Device;
  /** When the last connection was lost. At first it is the start, since another tab may have had one until then. */
  lostAt = Date.now();
  readonly watching = new Watching();
  #o: StreamOptions;
  #socket?: WebSocket;
  #place = new Place();
  #probe = new Probe();
  #receiver = new Receiver();
  #requests = new Requests();
  #timers = new Timers<'answer' | 'pump' | 'renew' | 'retry' | LifeTimer>();
  #session = '';
  #deviceDue = false;
  #asleep = false;
  #background = false;
  #returning = false; // the stream has left the background, so the next hello has the device's state and the watch list
  #helloList?: string[]; // the list in this connection's hello, until the node has sent an error that may be about that hello
  #farewell?: Promise<Done>; // the last one, unless the foreground or a sign-out has replaced it
  #attempt = 0; // changes when an attempt is given up
  #checked = false; // `check` was called during the present attempt, whose failure may therefore be outdated
  #toldAsleep = false; // the node was last told that the device sleeps
  #token = ''; // the last token that was sent on this connection
  #expiring = false; // the node has warned of that token's end, or has refused it
  #warnedAt = -Infinity;
  #timed = false; // the welcome included the cluster's time, so writes carry a timestamp
  #liveness = new Liveness();
  #openedAt = 0;
  #tries = 0;
  #refusals = 0;
  #refusal?: PresenceError; // the last frame, if it was an error

  constructor(options: StreamOptions) {
    this.#o = options;
  }

  start(): void {
    void this.#open();
  }

  publish(source: Source, timeout: number): Promise<Done> {
    const asked = this.#requests.add({ type: 'publish', ...onWire(source) }, timeout);
    this.#sendErrand(asked);
    if (source.source !== 'client') return asked;
    return asked.then((done) => {
      this.device = 'clear' in source ? undefined : source;
      this.#deviceDue = false;
      return done;
    });
  }

  /** Sends a request that is valid only on the current connection. */
  request(frame: GroupRequest | RoomRequest): Promise<Done> {
    const asked = this.#requests.add(frame, Infinity);
    this.#pump();
    return asked;
  }

  /** Sends a frame at once, whatever is queued. It is for the last frames of a connection. */
  sendNow(frame: RoomRequest): void {
    if (this.state.status === 'connected') this.#send(frame);
  }

  /** Reports user activity to the node. */
  used(): void {
    if (!this.#background) this.#send({ type: 'activity', active: true });
  }

  /** Tells the node that the device is Away for `ms`, if there is a device, and closes the connection. It never rejects. */
  async background(ms: number): Promise<void> {
    if (this.state.status === 'ended') return;
    this.#background = true;
    const replaces = this.#requests.dropFarewell();
    const hasDevice = this.#requests.leavesDevice ?? !!this.device;
    const farewell = hasDevice ? this.#requests.add({ type: 'activity', active: false, asleep: true, backgroundMs: ms }, ANSWER) : undefined;
    this.#farewell = farewell;
    if (replaces || !this.#socket || !this.#requests.hasErrand) this.#restart();
    this.#pump();
    const failure = await farewell?.then(() => undefined, (err: PresenceError) => err);
    if (!farewell || this.#farewell !== farewell || failure?.code === 'ended') return; // a later call has taken over
    if (failure) {
      this.#requests.end(failure);
      this.#o.on.error(failure);
    }
    this.#restart(); // also if errands are left: the node closes this connection
  }

  /** Ends the background. A connection that waits for the answer to its farewell is not used again. */
  foreground(): void {
    if (!this.#background) return;
    this.#background = false;
    this.#returning = this.#deviceDue = true;
    this.#farewell = undefined;
    this.#requests.dropFarewell();
    this.#restart();
  }

  // Closes the connection, and connects at once or rests.
  #restart(): void {
    if (this.state.status === 'ended') return;
    if (this.state.status === 'connected') this.lostAt = Date.now();
    this.#release()?.close(1000);
    this.#tries = 0;
    this.#enter({ status: 'background' });
    if (this.state.status === 'background' && (!this.#background || this.#requests.hasErrand)) void this.#open();
  }

  // Sends a request that has been queued. In the background, it gets a connection until it is settled.
  #sendErrand(asked: Promise<unknown>): void {
    if (this.state.status === 'background') void this.#open();
    this.#pump();
    void asked.catch(() => {}).then(() => {
      if (this.#background && !this.#requests.hasErrand && this.state.status !== 'background') this.#restart();
    });
  }

  /** Reports that the device is about to sleep or has woken up. Waking up does not count as user activity. */
  sleep(asleep: boolean): void {
    if (asleep === this.#asleep) return;
    this.#asleep = asleep;
    if (this.state.status === 'connected' && !this.#background) this.#tellSleep();
    this.#pump();
  }

  /** Gives the current token to the node, unless the connection has it already. */
  useToken(): void {
    const token = this.#o.tokens.current;
    if (this.state.status !== 'connected' || token === this.#token) return;
    this.#token = token;
    this.#expiring = false;
    this.#planRenewal();
    this.#requests.add({ type: 'token', token }, Infinity).then(() => this.#o.on.renewed(), (err: PresenceError) => {
      if (own(err)) return;
      if (err.message.includes("another user's")) return this.stop(otherUser());
      if (this.#o.tokens.current === token && refusesToken(err)) this.#o.tokens.refuse();
      this.#token = '';
      this.#expiring = true;
      this.#planRenewal();
      this.#o.on.error(err);
    });
    this.#pump();
  }

  /** Call this after changing the watch list, so that the change is sent. */
  changed(): void {
    this.#pump();
  }

  /** Call this when the result of the option `unseen` or `quiet` may have changed. */
  attentionChanged(): void {
    if (this.state.status !== 'connected') return;
    this.#tellQuiet();
    this.#planCheck('recheck');
  }

  /** Reconnects or checks the connection now, for example after the network has returned or the machine has slept. */
  check(): void {
    if (this.state.status === 'waiting') void this.#open();
    else if (this.state.status === 'connected') this.#checkLife('recheck');
    else this.#checked = true;
  }

  /**
   * Called when the browser goes offline. Reconnect attempts continue, since a node on this machine may still be
   * reachable.
   */
  offline(): void {
    if (this.state.status === 'connected') this.#drop(undefined, 'the browser is offline');
  }

  /**
   * Signs out, which ends the device's session and deletes the watch list. It waits for a connection attempt in
   * progress.
   */
  async signOut(): Promise<void> {
    const { status } = this.state;
    if (status === 'ended') return;
    this.#background ||= this.#returning && !!this.device; // the node has not heard of the return yet
    if (this.#background) await this.#signOutOfBackground();
    else if (status !== 'waiting') {
      const told = this.#requests.add({ type: 'bye' }, status === 'connected' ? ANSWER : Infinity);
      this.#pump();
      await told.catch(() => {}); // the grace period ends the device instead
    }
    this.stop();
  }

  // No grace period ends a device in the background, so each address gets an attempt, and the app hears of a failure.
  async #signOutOfBackground(): Promise<void> {
    if (!this.device && !this.#farewell) return;
    const told = this.#requests.add({ type: 'bye' }, LAST_ERRAND);
    this.#farewell = undefined;
    if (this.#requests.dropFarewell() || this.state.status === 'waiting') this.#restart();
    this.#sendErrand(told);
    await told.catch((err: PresenceError) => err.code === 'ended' || this.#o.on.error(err));
  }

  /** Closes the connection. The device stays present for the tenant's grace period. */
  stop(err = new PresenceError({ code: 'ended', message: 'the client was closed' }), navigates = false): void {
    if (this.state.status === 'ended') return;
    const socket = this.#release();
    socket?.close(1000, navigates ? 'navigation' : undefined); // a script cannot send the code 1001
    this.#requests.end(err);
    this.#enter({ status: 'ended', error: err });
  }

  // Connecting.

  async #open(): Promise<void> {
    this.#timers.clear('retry');
    this.#checked = false;
    this.#enter({ status: 'connecting', error: this.state.error });
    if (this.state.status === 'connecting') await this.#dial(); // a listener may have changed it
  }

  async #dial(): Promise<void> {
    const { tokens, servers, WebSocket } = this.#o;
    const attempt = ++this.#attempt;
    let token: string;
    try {
      token = await tokens.get();
    } catch (err) {
      if (attempt === this.#attempt) this.#later(errorOf(err, 'no_token'));
      return;
    }
    const down = this.#probe.needed && !(await this.#probe.answers(servers.present));
    if (attempt !== this.#attempt) return;
    if (down) return this.#later(new PresenceError({ code: 'no_answer', message: 'the node does not answer' }));
    this.#probe.tried();
    let socket: WebSocket;
    try {
      socket = new WebSocket(`${servers.present.replace('http', 'ws')}${this.#place.path}/v1/stream?client=rollcall-js/${version}`, 'rollcall.v1.json');
    } catch (err) { // as browsers do for ws: on an https page
      this.#later(new PresenceError({ code: 'bad_option', message: `no WebSocket to ${servers.present}: ${errorOf(err, 'bad_option').message}` }));
      return;
    }
    this.#socket = socket;
    const mine = (run: () => void) => socket === this.#socket && run();
    socket.onopen = () => mine(() => this.#hello(token));
    socket.onmessage = ({ data }) => mine(() => this.#receive(String(data)));
    socket.onclose = ({ code, reason }) => mine(() => this.#closed(code, reason));
    // A close event should follow and cancel this timer, but Node 20 and 22 send none if the connection never opened.
    socket.onerror = () => mine(() => this.#timers.after('answer', 0, () => this.#closed(1006, '')));
    this.#expect();
  }

  #hello(token: string): void {
    this.#probe.opened();
    const { endpoint, device, changeNotices } = this.#o;
    const session = this.#session || (this.#o.takesOver && ENDED);
    const resume = session ? { session, ack: this.#receiver.seq } : {};
    this.#token = token;
    this.#expiring = false;
    this.#send({ type: 'hello', token, endpoint, device, lazyAcks: true, unstoredList: true, movable: this.#place.asks, changeNotices, ...resume, ...this.#wishes() });
  }

  // Returns what a hello says on the way back from the background, so that one round trip is enough.
  #wishes(): { availability?: string; activity?: string; idleMs?: number; watchList?: string[] } {
    if (!this.#returning || this.#background) return {};
    const watchList = (this.#helloList = this.watching.forHello());
    if (!this.device || this.#asleep || this.#requests.tellsDevice) return { watchList };
    return { availability: this.device.availability, activity: this.device.activity, idleMs: this.#o.idle(), watchList };
  }

  // Continues the attempt after a change of its place. The app sees no change of state.
  #redial(): void {
    this.#release()?.close(1000);
    void this.#dial();
  }

  #welcome(welcome: Welcome): void {
    const { session, resumed, lazyAcks = false, pingAfterMs, watchRate, maxRooms, user, userName, endpoint, url } = welcome;
    const now = Date.now();
    this.#openedAt = now;
    this.#place.welcomed();
    this.#session = session;
    this.#receiver.lazy = lazyAcks;
    this.#receiver.inPings = lazyAcks && !!pingAfterMs;
    this.#liveness.announced = welcome;
    this.#requests.connected(watchRate, maxRooms);
    if (!resumed) this.#receiver.restart();
    if (welcome.present && this.#helloList) this.watching.taken(this.#helloList);
    else if (!resumed && this.#helloList) this.watching.confirm();
    else if (!resumed) this.watching.restart();
    this.#tellQuiet(); // before the device's publish, so that the node stores both in one write
    this.#planCheck('watchdog');
    this.#deviceDue ||= !resumed || this.#toldAsleep || now - this.lostAt > GRACE || this.#o.idle() < now - this.lostAt;
    if (welcome.present) this.#deviceDue = false;
    this.#returning = false;
    this.#planRenewal();
    const tenant = TENANT.exec(url)?.[1];
    if ((this.#asleep || this.#toldAsleep) && !this.#background) this.#tellSleep(); // before any room is entered
    this.#enter({ status: 'connected', resumed, user, userName, tenant, endpoint, server: this.#o.servers.present });
    this.useToken(); // it may have changed since the hello
  }

  #tellSleep(): void {
    const asleep = (this.#toldAsleep = this.#asleep);
    this.#send({ type: 'activity', active: false, ...(asleep && { asleep }) });
  }

  #tellQuiet(): void {
    if (this.#o.quiet() !== this.#liveness.saidQuiet) this.#ping();
  }

  // Receiving.

  #receive(text: string): void {
    const frame = JSON.parse(text) as ServerFrame;
    this.#liveness.hear(REPLIES.includes(frame.type));
    if (frame.type === 'pong') this.#liveness.pong(frame.pingAfterMs);
    this.#timers.clear('answer');
    this.#timers.clear('recheck');
    this.#refusal = undefined;
    this.#planCheck('watchdog');
    const timed = 'time' in frame && this.#o.clock.observe(frame.time);
    switch (frame.type) { // unknown types come from a newer node and may be ignored
      case 'welcome':
        this.#timed = timed;
        this.#welcome(frame);
        break;
      case 'batch':
        this.#batch(frame.seq, frame.items, text.length);
        break;
      case 'group':
        this.#o.on.group(frame);
        break;
      case 'room':
        this.#o.on.room(frame);
        break;
      case 'changed':
        this.#o.on.changed(frame.kinds);
        break;
      case 'done':
        this.#requests.done(frame);
        break;
      case 'error':
        this.#refused(this.#o.tokens.explain(new PresenceError(frame)), frame.id);
        break;
      case 'notice':
        if (frame.code === 'token_expiring') this.#warned();
        if (frame.code === 'going_away' && this.state.status === 'connecting' && this.#place.asks) {
          this.#place.follow(frame.url);
          return this.#redial();
        }
        if (frame.code === 'going_away') this.#o.servers.goingAway(frame.url, frame.delayMs);
    }
    this.#pump();
  }

  #batch(seq: number, items: Presence[], size: number): void {
    if (this.#receiver.batch(seq, size) && items.length) this.#o.on.items(items);
  }

  // Handles an error frame. One that matches no request usually refers to an activity frame, which has no id.
  #refused(err: PresenceError, id?: number): void {
    this.#refusal = err;
    if (id && this.#requests.refused(id, err)) return;
    if (err.code === 'no_session') this.#deviceDue = true;
    else if (this.#helloList && this.state.status === 'connected') {
      // A part of the hello may have failed. Requests get answers, and are retried.
      this.#helloList = undefined;
      this.#deviceDue = true;
      this.watching.confirm();
    } else this.#o.on.error(err);
  }

  // Sending.

  // Sends the frames that are due, within the rate limits: acknowledgements, watch changes, the device's state, then
  // requests.
  #pump(): void {
    if (this.state.status !== 'connected') return;
    const now = Date.now();
    const due = this.#receiver.due(now, this.#liveness.rests) ?? Infinity;
    if (due <= 0) {
      this.#send({ type: 'ack', seq: this.#receiver.ack(now) });
      return this.#pump();
    }
    const listWait = this.#requests.watchWait(now); // plan the watch change as late as possible, so that it includes the newest users
    if (!listWait && !this.#background) this.#planList();
    if (!this.#background) this.#planDevice();
    const next = this.#requests.next(now);
    if (typeof next === 'object') {
      this.#send(next);
      return this.#pump();
    }
    const wait = Math.min(next, due, listWait || Infinity);
    if (wait < Infinity) this.#timers.after('pump', Math.max(wait, 1), () => this.#pump());
  }

  #planList(): void {
    const change = this.watching.next();
    if (!change) return;
    this.#requests.add({ type: 'watch', ...change }, Infinity).then(
      (done) => {
        this.watching.done(done);
        if (done.refused?.length) this.#o.on.refused(done.refused, undefined);
        this.#o.on.listed();
        this.#pump();
      },
      (err: PresenceError) => {
        if (own(err)) return this.watching.restart(); // the change may be lost even if the session resumes
        this.#o.on.refused(this.watching.failed(err.users), err);
        this.#pump();
      },
    );
  }

  #planDevice(): void {
    if (this.#asleep) return; // a publish would show the device as present
    if (this.#deviceDue && this.device && !this.#requests.tellsDevice) {
      const again = { type: 'publish', ...this.device, idleMs: this.#o.idle() } as const;
      this.#requests.add(again, Infinity).catch((err: PresenceError) => {
        if (own(err)) this.#deviceDue = true;
        else this.#o.on.error(err.code === 'forbidden' ? new PresenceError({ ...err, message: `${err.message}; or pass present: false` }) : err);
      });
    }
    this.#deviceDue = false;
  }

  #send(frame: ClientFrame): void {
    if (this.#socket?.readyState !== 1) return;
    const sentAt = this.#timed && (WRITES.includes(frame.type) || 'backgroundMs' in frame) ? this.#o.clock.next() : undefined;
    const { dataAt } = frame as { dataAt?: number };
    const dataAgeMs = dataAt ? Math.max(0, Math.round(Date.now() - dataAt)) : undefined;
    this.#socket.send(wireJSON({ ...frame, sentAt, dataAt: undefined, dataAgeMs }));
    if ('id' in frame || frame.type === 'hello') this.#expect();
  }

  // Pings the node when needed, since browsers expose neither the node's pings nor the loss of a peer.
  #checkLife(timer: LifeTimer): void {
    const now = Date.now();
    const life = this.#liveness;
    if (now - life.heard > GONE) return this.#drop(0);
    if (now >= life.due(this.#o.unseen())) {
      if (life.pinged !== undefined) return this.#drop();
      this.#ping();
    }
    this.#planCheck(timer);
  }

  #planCheck(timer: LifeTimer): void {
    this.#timers.after(timer, this.#liveness.due(this.#o.unseen()) - Date.now(), () => this.#checkLife(timer));
  }

  #ping(): void {
    const now = Date.now();
    const quiet = this.#o.quiet();
    const acknowledges = this.#receiver.inPings && this.#receiver.due(now) !== undefined;
    this.#liveness.ping(quiet);
    this.#send({ type: 'ping', seq: acknowledges ? this.#receiver.ack(now) : undefined, quiet: quiet || undefined });
  }

  #expect(): void {
    if (!this.#timers.has('answer')) this.#timers.after('answer', ANSWER, () => this.#drop());
  }

  // The token.

  #planRenewal(): void {
    if (this.state.status === 'ended') return;
    this.#timers.after('renew', Math.max(this.#expiring ? 0 : this.#o.tokens.renewIn, RENEW_AGAIN), () => void this.#renew());
  }

  // The node's warning overrides the local estimate. It comes again at once for a new token that is nearly as old.
  #warned(): void {
    this.#expiring = true;
    if (Date.now() - this.#warnedAt > 2 * RENEW_AGAIN) void this.#renew();
    else this.#planRenewal();
    this.#warnedAt = Date.now();
  }

  async #renew(): Promise<void> {
    const { tokens } = this.#o;
    tokens.spend();
    await tokens.get().catch(() => {}); // the node closes with 4401 when the old token ends, and the failure shows then
    if (this.state.status !== 'connected') return;
    this.#planRenewal();
    this.useToken();
  }

  // The end of a connection.

  #closed(code: number, reason: string): void {
    if (code === 1006 && this.#place.untried) { // a proxy may not pass the place on
      this.#place.failed();
      return this.#redial();
    }
    if (code === 1000 && reason === 'background') return this.#restart();
    if (code === 1009 && this.#returning) { // the list is too long for this node's hello
      this.#returning = false;
      return this.#redial();
    }
    const { end, fresh, waitMs = 0, why } = closeCodes[code] ?? { why: 'the connection was lost' };
    const refusal = this.#refusal?.code === reason || !reason ? this.#refusal : undefined;
    const name = refusal?.code ?? nodeErrors.find((known) => known === reason) ?? 'no_answer';
    const retryAfterMs = this.#refusal?.retryAfterMs;
    const message = name === reason && refusal ? refusal.message : reason ? `${why} (${reason})` : why;
    const err = new PresenceError({ code: name, message, retryAfterMs }, code);
    if (fresh) this.#session &&= ENDED;
    if (code === 4401 && this.#o.tokens.current === this.#token) this.#o.tokens.refuse();
    else if (code === 4401) this.#o.tokens.spend();
    if (name === 'token_invalid' && this.state.status === 'connected') this.#tries = 0; // a withdrawal is no failed attempt
    if (code === 4401 && this.#o.tokens.stale(err)) return this.#later(err);
    if (code === 4409 && this.#o.servers.changedLately) return this.#countRefusal(err);
    if (code === 4409 && this.#o.another) {
      // A copied browser profile has the same endpoint id. The newer connection keeps it, and this one switches to a
      // new id.
      this.#o.endpoint = this.#o.another();
      this.#session &&= ENDED;
      return this.#countRefusal(err);
    }
    if (end === 'now') return this.stop(err);
    if (end === 'repeated') return this.#countRefusal(err);
    this.#later(err, Math.max(waitMs, retryAfterMs ?? 0));
  }

  #countRefusal(err: PresenceError): void {
    if (++this.#refusals >= MAX_REFUSALS) this.stop(err);
    else this.#later(err);
  }

  // Abandons a connection on which the node does not answer.
  #drop(waitMs?: number, message = 'the node does not answer'): void {
    const socket = this.#socket;
    this.#socket = undefined;
    socket?.close();
    this.#later(new PresenceError({ code: 'no_answer', message }), 0, waitMs);
  }

  #later(err: PresenceError, atLeast = 0, exactly?: number): void {
    if (this.state.status === 'ended') return;
    if (this.state.status === 'connected') {
      const [now, { heard }] = [Date.now(), this.#liveness];
      this.lostAt = now - heard > GONE ? heard : now;
      if (now - this.#openedAt > SETTLED) this.#tries = this.#refusals = 0;
    }
    if (this.state.status !== 'connected') this.#place.failed();
    this.#release();
    if (isOutage(err.code)) this.#tries = Math.min(this.#tries, OUTAGE_TRIES);
    const roundGoesOn = this.#o.servers.roundGoesOn(isOutage(err.code) && this.state.status !== 'connected');
    const wait = this.#o.servers.next(this.#tries, atLeast, err.closeCode === 4401 && this.state.status === 'connected');
    if (!roundGoesOn) this.#tries++;
    const reachedNoNode = err.code === 'no_answer' && this.state.status !== 'connected' && !atLeast;
    if (this.#background && this.state.status !== 'connected' && !roundGoesOn) { // no address is left to try
      this.#requests.end(err);
      return this.#restart();
    }
    const ms = exactly ?? (reachedNoNode && this.#checked ? 0 : Math.min(wait, this.#background ? ERRAND_AGAIN : Infinity));
    this.#timers.after('retry', ms, () => void this.#open());
    this.#enter({ status: 'waiting', retryAt: Date.now() + ms, error: err });
  }

  // Detaches the socket, so that its remaining events are ignored.
  #release(): WebSocket | undefined {
    const socket = this.#socket;
    this.#socket = undefined;
    this.#attempt++;
    this.#refusal = this.#helloList = undefined;
    this.#liveness = new Liveness();
    this.#timers.clearAll();
    this.#requests.lost();
    return socket;
  }

  #enter(state: State): void {
    const { user, userName, tenant, endpoint } = this.state;
    this.state = { user, userName, tenant, endpoint, ...state };
    this.shown = this.#background && state.status !== 'ended' ? { user, userName, tenant, endpoint, status: 'background' } : this.state;
    if (this.#background || state.status !== 'background') this.#o.on.state(this.shown);
  }
}

// Reports whether the error comes from the SDK because the connection ended before the node answered.
const own = ({ code }: PresenceError) => code === 'no_answer' || code === 'ended';
