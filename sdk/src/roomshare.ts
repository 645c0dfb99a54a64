// Gives all components and tabs that are in the same room one entry at the node, and tells them what it sees.

import { refusesToken, type PresenceError } from './errors.js';
import type { EnterRoom, Failure, RoomFrame, RoomMember, RoomRequest } from './protocol.js';
import { Timers } from './timers.js';

const KEEP_CLOSED = 5_000; // ms for which a closed tab stays in its rooms, since it may be reloading
const RENEW_TYPING = 3_000; // the node ends typing 5 s after the last frame

/** A value, and when the app has supplied it. */
export interface Dated<T> {
  value: T;
  at: number;
}

/** What one component asks of a room. */
export interface Wish {
  room: string;
  size: number;
  listen?: boolean;
  data?: Dated<unknown>;
  /** Its value is empty until the first token has arrived. */
  grant?: Dated<string>;
  typingUntil?: number;
}

/** All that the connection sees of a room. */
export interface Sight {
  total: number;
  members: RoomMember[];
  typing: RoomMember[];
  partial?: true;
  /** When the previous connection was lost. Members may be missing until `graceMs` after that. */
  lostAt: number;
  graceMs: number;
}

/** With `renewing`, a room's token was refused for the first time, and a new one will probably do. */
export type RoomNews = { room: string } & ({ sight: Sight } | { error: Failure; renewing?: boolean });

/** The stream turns `dataAt` into an age when it sends the frame. */
type Request = EnterRoom & { dataAt?: number };

interface Link {
  request(frame: RoomRequest): Promise<unknown>;
  /** Sends a frame at once, without waiting for an answer. */
  send(frame: RoomRequest): void;
  /** Tells one tab, or all. */
  tell(news: RoomNews, tab?: string): void;
  /** Reports whether a wish that does not say so is only to listen. */
  listens(): boolean;
}

interface Entry {
  room: string;
  /** The last request, while the node may have the entry. */
  sent?: Request;
  /** 0 if the request must be sent again. */
  sentAt: number;
  /** When the data was last set, or removed. */
  dataAt?: number;
  hasData?: boolean;
  asking?: boolean;
  sight?: Sight;
  error?: Failure;
  renewing?: boolean;
  /** The entry has failed, and is to be left. A refused request alone leaves the earlier one in force. */
  broken?: boolean;
  /** The request that must not be repeated until something has changed. */
  refused?: string;
}

export class RoomShare {
  #link: Link;
  #wishes = new Map<string, Wish[]>(); // by tab
  #entries = new Map<string, Entry>(); // by room
  #timers = new Timers<`${'tab' | 'typing' | 'retry'} ${string}`>();
  #lostAt?: number; // of the previous connection; undefined while there is no connection

  constructor(link: Link) {
    this.#link = link;
  }

  /** Replaces a tab's wishes, and tells it what is known of the rooms in `unseen`. */
  set(tab: string, wishes: Wish[], unseen: string[] = []): void {
    this.#timers.clear(`tab ${tab}`);
    if (wishes.length) this.#wishes.set(tab, wishes);
    else this.#wishes.delete(tab);
    for (const { room } of wishes) if (!this.#entries.has(room)) this.#entries.set(room, { room, sentAt: 0 });
    this.syncAll();
    for (const room of unseen) {
      const { sight, error, renewing } = this.#entries.get(room) ?? {};
      if (error) this.#link.tell({ room, error, renewing }, tab);
      else if (sight) this.#link.tell({ room, sight }, tab);
    }
  }

  /** Called when a tab has gone without leaving its rooms. */
  gone(tab: string): void {
    const wishes = this.#wishes.get(tab)?.map((wish) => ({ ...wish, typingUntil: 0 }));
    if (!wishes) return;
    this.set(tab, wishes);
    this.#timers.after(`tab ${tab}`, KEEP_CLOSED, () => this.set(tab, []));
  }

  /** Enters all rooms on a new connection. */
  connected(lostAt: number): void {
    this.#lostAt = lostAt;
    this.syncAll();
  }

  /** Called when the connection has ended, and the entries with it. */
  lost(): void {
    this.#lostAt = undefined;
    for (const { room, dataAt, hasData } of this.#entries.values())
      this.#entries.set(room, { room, sentAt: 0, dataAt, hasData });
  }

  /** Tries the refused rooms again, for example with a new token. */
  retry(): void {
    for (const entry of this.#entries.values()) entry.refused = undefined;
    this.syncAll();
  }

  /** Called before the connection is closed. The rooms that are still wanted stay entered for the next leader. */
  stop(): void {
    for (const room of this.#entries.keys())
      if (!this.#wishesFor(room).length) this.#link.send({ type: 'leaveRoom', room });
    this.#entries.clear();
    this.#wishes.clear();
    this.#timers.clearAll();
  }

  receive(frame: RoomFrame): void {
    const { room, error, complete, partial, graceMs = 0, total = 0, members = [], left = [], typing = [] } = frame;
    const entry = this.#entries.get(room);
    if (!entry?.sent || entry.broken) return;
    if (error) {
      entry.sight = undefined;
      return this.#fail(entry, error);
    }
    const before = complete ? { members: [], lostAt: this.#lostAt!, graceMs } : entry.sight;
    if (!before) return;
    const replaced = new Set([...left, ...members.map(({ user }) => user)]);
    const others = before.members.filter(({ user }) => !replaced.has(user));
    entry.sight = { ...before, total, typing, partial, members: [...others, ...members] };
    this.#show(entry, entry.sight);
  }

  /** Sends the requests that are due. */
  syncAll(): void {
    for (const entry of this.#entries.values()) this.#sync(entry);
  }

  #show(entry: Entry, sight: Sight): void {
    entry.error = undefined;
    this.#link.tell({ room: entry.room, sight });
  }

  #wishesFor(room: string): Wish[] {
    return [...this.#wishes.values()].flat().filter((wish) => wish.room === room);
  }

  // Sends the request that makes an entry match the wishes. Only one is in flight, so that a repeated one cannot
  // overtake a later one.
  #sync(entry: Entry): void {
    const { room, sent } = entry;
    if (entry.asking || this.#entries.get(room) !== entry) return;
    const wishes = this.#wishesFor(room);
    if (sent && (entry.broken || !wishes.length)) {
      entry.sent = entry.sight = entry.broken = undefined;
      return this.#ask(entry, { type: 'leaveRoom', room });
    }
    if (!wishes.length) return this.#remove(room);
    const now = Date.now();
    const members = wishes.filter(({ listen = this.#link.listens() }) => !listen);
    const typingUntil = Math.max(...members.map((wish) => wish.typingUntil ?? 0));
    const frame = merge(entry, wishes, members, typingUntil > now);
    if (this.#lostAt === undefined || !frame || lasting(frame) === entry.refused) return;
    const due = !entry.sentAt || (frame.typing && now >= entry.sentAt + RENEW_TYPING);
    if (due || JSON.stringify(frame) !== JSON.stringify(sent)) {
      entry.sent = frame;
      entry.sentAt = now;
      entry.refused = undefined;
      this.#ask(entry, frame);
    } else if (frame.typing) {
      const wait = Math.min(typingUntil, entry.sentAt + RENEW_TYPING) - now;
      this.#timers.after(`typing ${room}`, wait, () => this.#sync(entry));
    }
  }

  #remove(room: string): void {
    this.#entries.delete(room);
    this.#timers.clear(`typing ${room}`);
    this.#timers.clear(`retry ${room}`);
    // A connection that had too many rooms now has space for one.
    const waiting = [...this.#entries.values()].find(({ refused, error }) => refused && isTooMany(error));
    if (waiting) this.#try(waiting);
  }

  #ask(entry: Entry, frame: RoomRequest): void {
    entry.asking = true;
    const answered = (err?: PresenceError) => {
      entry.asking = false;
      if (err && entry.sent && this.#entries.get(entry.room) === entry) return this.#fail(entry, err.toJSON());
      if (!err && entry.error && entry.sight && !entry.broken) this.#show(entry, entry.sight); // the node has kept the entry
      this.#sync(entry);
    };
    this.#link.request(frame).then(() => answered(), answered);
  }

  #fail(entry: Entry, error: Failure): void {
    const { room } = entry;
    const ofToken = !!entry.sent!.grant && refusesToken(error);
    entry.renewing = ofToken && !entry.error;
    entry.error = error;
    entry.broken = !ofToken; // the node keeps the entry for a moment, so that the others see no departure
    entry.sentAt = 0;
    entry.refused = lasting(entry.sent!);
    if (error.retryAfterMs) this.#timers.after(`retry ${room}`, error.retryAfterMs, () => this.#try(entry));
    this.#link.tell({ room, error, renewing: entry.renewing });
    this.#sync(entry);
  }

  #try(entry: Entry): void {
    entry.refused = undefined;
    this.#sync(entry);
  }
}

// Returns the request that serves all wishes, or undefined while it has to wait for a grant.
function merge(entry: Entry, wishes: Wish[], members: Wish[], typing: boolean): Request | undefined {
  const grant = newest(wishes.map((wish) => wish.grant))?.value;
  if (grant === '') return undefined;
  const size = Math.max(...wishes.map((wish) => wish.size));
  const data = newest(members.map((wish) => wish.data));
  if (data || entry.hasData) entry.dataAt = data?.at ?? Date.now();
  entry.hasData = !!data;
  const { room, dataAt } = entry;
  return { type: 'enterRoom', room, size, data: data?.value, dataAt, grant, typing, listen: !members.length };
}

function newest<T>(all: (Dated<T> | undefined)[]): Dated<T> | undefined {
  return all.reduce((best, one) => (one && (!best || one.at >= best.at) ? one : best), undefined);
}

const lasting = (frame: Request) => JSON.stringify({ ...frame, typing: undefined });

const isTooMany = (error?: Failure) => error?.code === 'subscription_limit' && !error.retryAfterMs;
