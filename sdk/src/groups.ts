// Watches a group of the directory as one watch (docs/protocol.md, "Groups"). The node sends counts and a window of
// members. A watch belongs to one connection, so this module sends it again on every new one.

import { notify } from './callbacks.js';
import { PresenceError, type Client, type WatchOptions } from './index.js';
import type { Availability, GroupFrame, GroupMember, GroupWindow, LocationType } from './protocol.js';
import { Raw } from './raw.js';

export type { GroupMember, GroupWindow, LocationType };

/** The group of everybody in the tenant's directory. */
export const everybody = '*';

/** A group as the client's user may see it. */
export interface GroupView {
  /** The number of members. */
  total: number;
  /** The members by availability, regardless of the filters. */
  counts: Record<Availability, number>;
  /** The members by work location, regardless of the filters. A member without one counts as `Unspecified`. */
  locations: Record<LocationType, number>;
  /** Those of `counts` who are out of office or have time off. It has only the numbers above 0. */
  onLeave?: Partial<Record<Availability, number>>;
  /** The number of members that pass the filters. */
  matching: number;
  /** The position of `members[0]` among them. It follows `show` when the node has answered. */
  offset: number;
  /** The members in the window, in name order. An unchanged member keeps its object identity. */
  members: GroupMember[];
  /** The number of members whose state has not arrived yet. They count as `PresenceUnknown`. */
  pending: number;
  /** Updates are not arriving at the moment, so the view may be out of date. */
  stale?: true;
  /** Why the node has refused or ended the watch. It is tried again if the error has `retryAfterMs`, and by `show`. */
  error?: PresenceError;
}

export interface GroupWatch {
  /** The newest view. Undefined until the node has answered. */
  readonly view: GroupView | undefined;
  /** Replaces the window and its filters. Calls that follow each other quickly are combined. */
  show(window: GroupWindow): void;
  close(): void;
}

/** Watches a group, and calls `changed` with each new view of it. Unless the watch is `quiet`, that is prompt also while nobody looks. */
export function watchGroup(client: Client, group: string, window: GroupWindow, changed: (view: GroupView) => void, options?: WatchOptions): GroupWatch {
  return new Watch(client, group, window, changed, options);
}

// The first and the longest wait, in ms, before a group that was not found is asked for again.
const FIRST_LOOK = 2_000;
const LAST_LOOK = 30_000;

const empty: GroupView = {
  total: 0, matching: 0, offset: 0, pending: 0, members: [],
  counts: { Available: 0, AvailableIdle: 0, Busy: 0, BusyIdle: 0, DoNotDisturb: 0, BeRightBack: 0, Away: 0, Offline: 0, PresenceUnknown: 0 },
  locations: { Unspecified: 0, Office: 0, Remote: 0, TimeOff: 0 },
};

class Watch extends Raw implements GroupWatch {
  view: GroupView | undefined;
  readonly #name = Math.random().toString(36).slice(2); // unique among the tabs, which share a connection
  #client: Client;
  #group: string;
  #window: GroupWindow;
  #changed: (view: GroupView) => void;
  #ends: (() => void)[];
  #connected: boolean;
  #closed = false;
  #due = true; // the node does not have the newest window
  #asking = false;
  #synced = false; // a complete frame has arrived since the last interruption, so changes can be applied
  #misses = 0; // how often the group was not found
  #retry?: ReturnType<typeof setTimeout>;

  constructor(client: Client, group: string, window: GroupWindow, changed: (view: GroupView) => void, options?: WatchOptions) {
    super();
    this.#client = client;
    this.#group = group;
    this.#window = window;
    this.#changed = changed;
    this.#connected = client.state.status === 'connected';
    this.#ends = [
      client.on('group', (frame) => (frame ? frame.watch === this.#name && this.#receive(frame) : this.#interrupt()), options),
      client.on('state', ({ status }) => {
        if (this.#connected === (status === 'connected')) return;
        this.#connected = !this.#connected;
        this.#interrupt();
      }),
    ];
    this.#ask();
  }

  show(window: GroupWindow): void {
    if (JSON.stringify(window) === JSON.stringify(this.#window) && !this.view?.error) return;
    this.#window = { ...window };
    this.#due = true;
    this.#ask();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    clearTimeout(this.#retry);
    this.#ends.forEach((end) => end());
    if (!this.#asking) this.#unwatch(); // otherwise a repeated request could overtake the end
  }

  // An error needs no handling: it means that the connection has ended, and the watch with it.
  #unwatch(): void {
    this.#client.request({ type: 'unwatchGroup', watch: this.#name }).catch(() => {});
  }

  // Called when the connection, or the tab that holds it, has changed. Frames may have been missed.
  #interrupt(): void {
    clearTimeout(this.#retry);
    this.#synced = false;
    this.#due = true;
    if (this.view && !this.view.stale) this.#publish({ ...this.view, stale: true });
    this.#ask();
  }

  // Sends the newest window. Only one request is in flight at a time.
  #ask(): void {
    if (!this.#due || this.#asking || !this.#connected || this.#closed) return;
    clearTimeout(this.#retry);
    this.#due = false;
    this.#asking = true;
    const { offset, size, availability: availabilities, location: locations, orOnLeave, onLeave } = this.#window;
    const frame = { type: 'watchGroup', watch: this.#name, group: this.#group, offset, size, availabilities, locations, orOnLeave, onLeave } as const;
    void this.#client.request(frame).catch((err: PresenceError) => {
      if (err.code === 'no_answer') this.#due = true;
      else if (err.code !== 'ended' && !this.#due) this.#fail(err);
    }).then(() => {
      this.#asking = false;
      if (this.#closed) this.#unwatch();
      else this.#ask();
    });
  }

  #fail(error: PresenceError): void {
    this.#synced = false;
    // A backend may create the group just after the page has asked for it.
    const wait = error.code === 'not_found' ? Math.min(FIRST_LOOK * 2 ** this.#misses++, LAST_LOOK) : error.retryAfterMs;
    if (wait && !this.#closed) this.#retry = setTimeout(() => this.#interrupt(), wait);
    this.#publish({ ...empty, error });
  }

  #receive({ type: _, watch: __, error, complete, order, members = [], ...numbers }: GroupFrame): void {
    if (error) return this.#fail(PresenceError.from(error));
    this.#synced ||= !!complete;
    if (!this.#synced) return;
    const before = this.view?.members ?? [];
    const known = new Map(before.map((member) => [member.presence.user, member]));
    for (const member of members) {
      const { user } = member.presence;
      if (JSON.stringify(known.get(user)) !== JSON.stringify(member)) known.set(user, member);
    }
    const users = order ?? before.map((member) => member.presence.user);
    this.#publish({ ...empty, ...numbers, members: users.map((user) => known.get(user)!) });
  }

  #publish(view: GroupView): void {
    if (this.#closed) return;
    this.view = view;
    notify(this.#changed, view);
  }
}
