// Who is in a room, and who is typing (docs/rooms.md). The hub holds the entry; this module is one component's share.

import { notify } from './callbacks.js';
import { refusesToken } from './errors.js';
import { PresenceError, type Client } from './index.js';
import type { Failure, RoomMember } from './protocol.js';
import { Raw } from './raw.js';
import { Roster } from './roster.js';
import type { Dated, RoomNews, Wish } from './roomshare.js';
import { backoff } from './servers.js';
import { Timers } from './timers.js';
import { Tokens, type TokenRequest, type TokenSource } from './tokens.js';
import { nameOf } from './users.js';

export type { RoomMember };

const SIZE = 50;
const MOST = 200; // the largest size
const DATA = 256; // bytes
const TYPING = 4_000; // ms for which a reported keystroke counts
const REPORT_EVERY = 1_000; // ms between reports of keystrokes
const RENEW_AGAIN = 10_000; // least ms between renewals of a grant
const SHARED_TOKEN = "; all tabs use the user's newest token, so a room that only one page has needs the option grant";

export interface RoomOptions<Data = unknown> {
  /** What the others see of this member: a JSON value of up to 256 bytes. */
  data?: Data;
  /** The number of members to list, from 0 to 200. The default is 50. */
  size?: number;
  /** Watches the room without being a member. It is the default for a client with `present: false`. */
  listen?: boolean;
  /** Returns a token whose `sees.rooms` has the room, if the client's own token lacks it. It is renewed in time. */
  grant?: (room: string, request: TokenRequest) => ReturnType<TokenSource>;
}

/** A room as the client's user may see it. An unchanged member or list keeps its object identity. */
export interface RoomView<Data = unknown> {
  /** The first `size` members by id, which may include the user. Their `data` comes from their clients. */
  members: RoomMember<Data>[];
  /** The number of all members. */
  total: number;
  /** Up to ten others who are typing. */
  typing: RoomMember<Data>[];
  /** Updates are not arriving at the moment, so the view may be out of date. */
  stale?: true;
  /** Members may be missing, because their node was just lost. That lasts for the grace period. */
  partial?: true;
  /** Why the user is not in the room. The client tries again when waiting, a new token or a new grant can help. */
  error?: PresenceError;
}

export interface Room<Data = unknown> {
  /** The newest view. Undefined until the node has answered. */
  readonly view: RoomView<Data> | undefined;
  /** Replaces the member's data. It throws `bad_request` if that is too large. */
  setData(data: Data | undefined): void;
  /** Call it at each keystroke. Typing ends 3 to 4 s after the last call, or at once with `false`. */
  setTyping(typing?: boolean): void;
  /** The user stays in the room while another component or tab is in it. */
  leave(): void;
}

/** Enters a room, and calls `changed` with each new view of it. It throws `bad_request` for a wrong size or data. */
export function enterRoom<Data = unknown>(
  client: Client,
  room: string,
  options: RoomOptions<Data> = {},
  changed?: (view: RoomView<Data>) => void,
): Room<Data> {
  return new Stay(client, nameOf(room), options, changed as (view: RoomView) => void) as Room<Data>;
}

class Stay extends Raw implements Room {
  view: RoomView | undefined;
  #client: Client;
  #wish: Wish;
  #changed?: (view: RoomView) => void;
  #roster: Roster;
  #grants?: Tokens;
  #rests = false; // the client is in the background, where no grant is renewed
  #failures = 0; // of grants, since the last view
  #refusal?: PresenceError; // of the last grant; it is shown only if no new one helps
  #timers = new Timers<'grant' | 'kept'>();
  #ends: (() => void)[]; // empty after the end

  constructor(client: Client, room: string, options: RoomOptions, changed?: (view: RoomView) => void) {
    super();
    const { size = SIZE, listen, data, grant } = options;
    if (!Number.isInteger(size) || size < 0 || size > MOST) throw badRequest(`size: want 0 to ${MOST}, not ${size}`);
    this.#client = client;
    this.#changed = changed;
    this.#roster = new Roster(size);
    this.#wish = { room, size, listen, data: datedData(data), grant: grant && { value: '', at: 0 } };
    this.#grants = grant && new Tokens((request) => grant(room, request));
    this.#ends = [
      client.on('room', (news) => (news ? news.room === room && this.#receive(news) : this.#interrupt())),
      client.on('state', ({ status }) => {
        if (status !== 'connected') this.#interrupt();
        if (status === 'ended') this.leave();
        const rested = this.#rests;
        this.#rests = status === 'background';
        if (this.#rests) this.#timers.clearAll();
        else if (rested && this.#grants) void this.#renew();
      }),
    ];
    this.#rests = client.state.status === 'background';
    if (client.state.status === 'ended') this.leave();
    this.#tell({});
    void this.#renew();
  }

  setData(data: unknown): void {
    if (JSON.stringify(data) !== JSON.stringify(this.#wish.data?.value)) this.#tell({ data: datedData(data) });
  }

  setTyping(typing = true): void {
    const until = typing ? Date.now() + TYPING : 0;
    if (Math.abs(until - (this.#wish.typingUntil ?? 0)) >= REPORT_EVERY) this.#tell({ typingUntil: until });
  }

  leave(): void {
    this.#ends.splice(0).forEach((end) => end());
    this.#timers.clearAll();
    this.#client.wish(this, undefined);
  }

  #tell(change: Partial<Wish>): void {
    this.#wish = { ...this.#wish, ...change };
    if (this.#ends.length) this.#client.wish(this, this.#wish);
  }

  async #renew(): Promise<void> {
    const grants = this.#grants;
    if (!grants || !this.#ends.length) return;
    grants.spend();
    const result = await grants.get().catch((err: Failure) => PresenceError.from(err));
    if (!this.#ends.length) return;
    const failed = typeof result !== 'string';
    if (!failed && result !== this.#wish.grant?.value) this.#tell({ grant: dated(result) });
    else if (this.#refusal) this.#fail(this.#refusal);
    this.#refusal = undefined;
    if (failed || this.view?.error) this.#renewSoon();
    else this.#planRenewal(grants);
    if (failed && (!this.view || this.view.error)) this.#fail(result); // otherwise the previous grant still holds
  }

  #planRenewal(grants: Tokens): void {
    this.#failures = 0;
    if (!this.#rests) this.#timers.after('grant', Math.max(grants.renewIn, RENEW_AGAIN), () => void this.#renew());
  }

  #renewSoon(): void {
    if (!this.#rests) this.#timers.after('grant', backoff(this.#failures++), () => void this.#renew());
  }

  #receive(news: RoomNews): void {
    const grants = this.#wish.grant?.value ? this.#grants : undefined;
    if ('error' in news) {
      const { error, renewing } = news;
      if (refusesToken(error)) grants?.refuse();
      if (renewing) return this.#replaceGrant(PresenceError.from(error));
      if (grants && !this.view?.error) this.#renewSoon();
      const hint = !grants && error.message.includes('sees.rooms') ? SHARED_TOKEN : '';
      return this.#fail(PresenceError.from({ ...error, message: error.message + hint }));
    }
    if (grants && this.view?.error) this.#planRenewal(grants);
    this.#roster.take(news.sight);
    this.#show();
  }

  #replaceGrant(refusal: PresenceError): void {
    this.#refusal = refusal;
    this.#interrupt();
    void this.#renew();
  }

  #show(): void {
    const { until, ...view } = this.#roster.view(this.#client.state.user, this.view);
    if (until < Infinity) this.#timers.after('kept', until - Date.now(), () => this.#show());
    this.#publish(view);
  }

  #fail(error: PresenceError): void {
    this.#timers.clear('kept');
    this.#roster.clear();
    warnOnce(this.#client, this.#wish.room, error);
    this.#publish({ members: [], total: 0, typing: [], error });
  }

  // Called when the connection, or the tab that holds it, has changed.
  #interrupt(): void {
    this.#timers.clear('kept');
    if (this.view) this.#publish({ ...this.view, typing: [], stale: true });
  }

  #publish(view: RoomView): void {
    if (JSON.stringify(view) === JSON.stringify(this.view)) return;
    this.view = view;
    notify(this.#changed, view);
  }
}

const warned = new WeakMap<Client, Set<string>>();

// Writes the first error of each code to the console, since an element shows none.
function warnOnce(client: Client, room: string, { code, message }: PresenceError): void {
  const codes = warned.get(client) ?? new Set();
  if (!codes.has(code)) console.warn(`rollcall: not in the room ${JSON.stringify(room)}: ${message} (${code})`);
  warned.set(client, codes.add(code));
}

const badRequest = (message: string) => new PresenceError({ code: 'bad_request', message });

let lastDate = 0;

function dated<T>(value: T): Dated<T> {
  lastDate = Math.max(Date.now(), lastDate + 0.001); // orders the calls within one millisecond
  return { value, at: lastDate };
}

// The node would refuse large data too, but that would end the entry for all components that share it.
function datedData(data: unknown): Dated<unknown> | undefined {
  const text = JSON.stringify(data) as string | undefined;
  if (text === undefined) return undefined;
  const { length } = new TextEncoder().encode(text);
  if (length > DATA) throw badRequest(`data: has ${length} bytes as JSON, want at most ${DATA}`);
  return dated(JSON.parse(text));
}
