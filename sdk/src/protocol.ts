// The types of the protocol in docs/protocol.md. The lists are runtime values, so that programs can iterate over them.
// Tests compare them with the node's.

import type { Person } from './person.js';

export const availabilities = [
  'Available', 'AvailableIdle', 'Busy', 'BusyIdle', 'DoNotDisturb', 'BeRightBack', 'Away', 'Offline', 'PresenceUnknown',
] as const;
export type Availability = (typeof availabilities)[number];

export const activities = [
  'Available', 'Away', 'BeRightBack', 'Busy', 'DoNotDisturb', 'Focusing', 'InACall', 'InAConferenceCall', 'InAMeeting',
  'Inactive', 'OffWork', 'Offline', 'OutOfOffice', 'PresenceUnknown', 'Presenting', 'UrgentInterruptionsOnly',
] as const;
export type Activity = (typeof activities)[number];

export type LocationType = 'Unspecified' | 'Office' | 'Remote' | 'TimeOff';

export type DeviceKind = 'Desktop' | 'Web' | 'Mobile';

/** A user's presence, as far as the caller may see it. */
export interface Presence {
  /** The MRI, `8:orgid:<guid>`. For a user of another tenant it is `<tenant>/8:orgid:<guid>`. */
  user: string;
  /** The user's name at the identity provider, such as `auth0|123`. Set if the user was requested by name. */
  userName?: string;
  /** Set only by `read`: the user was requested by a name for which the cluster has never seen a presence. */
  unknown?: true;
  /** A higher version is newer. Compare versions as strings. */
  version: string;
  availability: Availability;
  activity: Activity;
  device?: DeviceKind | 'App';
  /** When the user last used a device, in RFC 3339. */
  lastActive?: string;
  outOfOffice?: { message?: string };
  /** The user has set working hours, and the time is outside them. */
  outsideWorkingHours?: true;
  /** When out of office ends or work begins, if the caller may know. */
  backAt?: string;
  /** The working day that begins at `backAt`, such as 2030-07-15, after an absence in whole days. */
  backOn?: string;
  /**
   * `data` is the app's own, and comes from the user's client. With it, `content` may be empty. `published` and `expiry` are
   * set only when users read their own presence over HTTP.
   */
  note?: { content: string; data?: unknown; pinned?: boolean; published?: string; expiry?: string };
  location?: { type: LocationType; source: 'Manual' | 'Scheduled' | 'Automatic'; placeId?: string };
  /** When the preferred presence expires. Set only when users read their own presence over HTTP. */
  forced?: { until?: string; withoutDevice?: true };
}

/** A user's devices of one kind. If some of them are connected, it describes only those. */
export interface DeviceUse {
  device: DeviceKind | 'App' | 'Unknown';
  /** False in the grace period, asleep, in the background, and for an application's session. */
  connected: boolean;
  availability: Availability;
  /** The last report of activity, in RFC 3339. Missing if last seen is off. */
  lastActive?: string;
}

/** A user's presence with what a backend needs to decide whether to send a push. */
export interface DevicePresence extends Presence {
  /** The preferred or planned status that is in force, also without a device. `Offline` means that the user appears offline. */
  chosen?: { availability: Availability; activity: Activity; until?: string };
  /** Empty if the user has none. Missing if nothing is known, also of `chosen`. */
  devices?: DeviceUse[];
}

// The sources that can be published, each with the pairs of availability and activity that it accepts.

type Plain<A extends Availability & Activity> = A extends A ? { availability: A; activity?: A } : never;
type InCall = 'InACall' | 'InAConferenceCall';

type DeviceState =
  | Plain<'Available' | 'Busy' | 'DoNotDisturb' | 'BeRightBack' | 'Away'>
  | { availability: 'AvailableIdle'; activity: 'Inactive' }
  | { availability: 'Busy'; activity: InCall }
  | { availability: 'BusyIdle'; activity: 'Busy' | InCall }
  | { availability: 'DoNotDisturb'; activity: 'Presenting' | 'UrgentInterruptionsOnly' };

/** The state of this device, valid while it is connected. */
export type Device = { source: 'client'; idleMs?: number } & DeviceState;

/** A session that an application keeps for the user, for 5 minutes to 4 hours. */
export type AppSession = { source: 'app'; key: string; duration?: string; idleMs?: number } & (
  | DeviceState
  | { availability: 'Busy' | 'BusyIdle'; activity: 'InAMeeting' }
  | { availability: 'DoNotDisturb'; activity: 'Focusing' }
);

/**
 * The status that the user has chosen. It overrides the states of the devices. With `showEnd`, viewers learn when it ends.
 * With `withoutDevice`, it is shown even if no device is connected.
 */
export type Preferred = { source: 'preferred'; duration?: string; showEnd?: boolean; withoutDevice?: boolean } & (
  | Plain<'Available' | 'Busy' | 'DoNotDisturb' | 'BeRightBack' | 'Away'>
  | { availability: 'Offline'; activity?: 'OffWork' }
);

/** A text of at most 280 characters, the app's own `data` of at most 256 bytes as JSON, or both. It replaces both. */
export type Note = { source: 'note'; pinned?: boolean; duration?: string } & ({ note: string; data?: unknown } | { note?: string; data: unknown });

export interface CalendarEntry {
  kind: 'meeting' | 'focus' | 'outOfOffice';
  start: string;
  end: string;
  message?: string;
  /** The absence may last beyond `end`, so viewers get no `backAt`. */
  openEnd?: boolean;
}

/** A whole calendar of up to 256 entries. It replaces the earlier entries of the calendar with the same key. */
export interface Calendar {
  source: 'calendar';
  /** A user has one calendar without a key, and up to 8 with one. */
  key?: string;
  entries: CalendarEntry[];
}

export interface Call {
  source: 'call';
  key: string;
  parties: number;
  presenting?: boolean;
  duration?: string;
}

export interface Location {
  source: 'location';
  key: 'manual' | 'automatic' | 'scheduled';
  locationType: 'office' | 'remote' | 'timeOff' | 'unspecified';
  placeId?: string;
  duration?: string;
  /** Ends the location with the user's working day. `duration` then applies only to a user without working hours. */
  endsWithDay?: boolean;
}

/** Shows the user as out of office, with the time of the return. It replaces the leave with the same key. */
export interface Leave {
  source: 'leave';
  /** 1 to 40 characters of a-z, 0-9 and `-`. */
  key: string;
  /** By default now. */
  start?: string;
  end: string;
  /** The user's days, such as 2030-07-01. `start` and `end` then count only if the directory has no time zone for them. */
  firstDay?: string;
  lastDay?: string;
  note?: string;
}

/** Removes a source that was published earlier. */
export type Cleared =
  | { source: 'client' | 'preferred' | 'note'; clear: true }
  | { source: 'calendar'; key?: string; clear: true }
  | { source: 'app' | 'call' | 'leave'; key: string; clear: true }
  | { source: 'location'; key: Location['key']; clear: true };

/** `duration` is ISO 8601, `PT30M`; times are RFC 3339. An application names the `user` for whom it publishes. */
export type Source<User = string> = (Device | AppSession | Preferred | Note | Calendar | Call | Location | Leave | (Omit<Leave, 'end'> & { lastDay: string }) | Cleared) & { user?: User };

// Groups.

/** The members of a group that a watch shows: `size` of them from `offset` on, among those that pass both filters. */
export interface GroupWindow {
  offset?: number;
  /** At most 200. The default of 0 asks for counts only. */
  size?: number;
  /** An empty filter lets everybody pass. */
  availability?: readonly Availability[];
  location?: readonly LocationType[];
  /** Members who are out of office or have time off pass the filter `availability`. */
  orOnLeave?: boolean;
  /** Only the members who are out of office or have time off, or with `false` only the others. */
  onLeave?: boolean;
}

export interface GroupMember {
  person: Person;
  /** Its `version` is always zero. */
  presence: Presence;
}

export type GroupRequest =
  | {
    type: 'watchGroup'; id?: number; watch: string; group: string; offset?: number; size?: number;
    availabilities?: readonly Availability[]; locations?: readonly LocationType[]; orOnLeave?: boolean; onLeave?: boolean;
  }
  | { type: 'unwatchGroup'; id?: number; watch: string };

/** The state of a watched group. With `error` the watch has ended, and the other fields are missing. */
export interface GroupFrame {
  type: 'group';
  watch: string;
  error?: Failure;
  /** The frame is the first after a request, and depends on no earlier frame. */
  complete?: true;
  total?: number;
  counts?: Record<Availability, number>;
  locations?: Record<LocationType, number>;
  onLeave?: Partial<Record<Availability, number>>;
  matching?: number;
  offset?: number;
  pending?: number;
  /** The users in the window. Missing if they are the same as before. */
  order?: string[];
  /** The members that are new in the window or have changed. */
  members?: GroupMember[];
}

// Rooms.

export interface RoomMember<Data = unknown> {
  user: string;
  /** The name in the member's token, if the identity provider uses names. */
  userName?: string;
  availability: Availability;
  activity: Activity;
  /** What the member's client has sent. Trust it no more than any other input. */
  data?: Data;
  /** The data of the person's note, which is likewise their client's. A room does not show its text. */
  note?: { content: ''; data: unknown };
}

export interface EnterRoom {
  type: 'enterRoom';
  id?: number;
  room: string;
  size?: number;
  data?: unknown;
  /** The ms since the data was set or removed. */
  dataAgeMs?: number;
  typing?: boolean;
  listen?: boolean;
  grant?: string;
}

export type RoomRequest = EnterRoom | { type: 'leaveRoom'; id?: number; room: string };

/** The state of a room. With `error` the entry has ended, and the other fields are missing. */
export interface RoomFrame {
  type: 'room';
  room: string;
  error?: Failure;
  /** The frame depends on no earlier one. Only then it has `graceMs`. */
  complete?: true;
  graceMs?: number;
  /** Members may be missing, because their node was just lost. */
  partial?: true;
  total?: number;
  /** The members that are new in the window or have changed. */
  members?: RoomMember[];
  /** The users who are no longer in the window. */
  left?: string[];
  typing?: RoomMember[];
}

// Frames sent by a client. `sentAt` is the cluster's time at which a write was sent, in Unix microseconds.

export type ClientFrame =
  | { type: 'hello'; token: string; endpoint: string; device?: DeviceKind; session?: string; ack?: number; lazyAcks?: boolean; unstoredList?: boolean; movable?: boolean; changeNotices?: boolean; availability?: string; activity?: string; idleMs?: number; watchList?: string[] }
  | ({ type: 'publish'; id?: number; sentAt?: number } & Source)
  | { type: 'watch'; id?: number; sentAt?: number; add?: string[]; remove?: string[]; replace?: boolean }
  | { type: 'unwatch'; id?: number; sentAt?: number; users: string[] }
  | GroupRequest
  | RoomRequest
  | { type: 'ack'; seq: number }
  | { type: 'activity'; id?: number; sentAt?: number; active: boolean; asleep?: boolean; backgroundMs?: number }
  | { type: 'token'; id?: number; token: string }
  | { type: 'ping'; seq?: number; quiet?: boolean }
  | { type: 'bye'; id?: number; sentAt?: number };

// Frames sent by a node. `time` is the cluster's time in Unix microseconds.

export interface Welcome {
  type: 'welcome';
  endpoint: string;
  session: string;
  url: string;
  resumed: boolean;
  watching: number;
  user: string;
  userName?: string;
  pingMs: number;
  maxMessage: number;
  /** Watch frames per second that are exempt from the frame rate limit. */
  watchRate: number;
  /** The rooms that the connection can be in. So many `enterRoom` frames are exempt from the rate limits. */
  maxRooms: number;
  lazyAcks?: boolean;
  unstoredList?: boolean;
  /** The node has taken the device's state from the hello. */
  present?: boolean;
  pingAfterMs?: number;
  idlePingAfterMs?: number;
  time?: number;
}

export interface Batch {
  type: 'batch';
  seq: number;
  items: Presence[];
}

export interface Done {
  type: 'done';
  id: number;
  version?: string;
  durability?: number;
  watching?: number;
  refused?: string[];
  /** Names in the request for which the cluster has never seen a presence. */
  unknown?: string[];
  time?: number;
}

export interface Failure {
  code: ErrorCode;
  message: string;
  retryAfterMs?: number;
  /** The entries of a list that caused the refusal. */
  users?: string[];
}

export type Notice =
  | { type: 'notice'; code: 'token_expiring'; afterMs: number }
  | { type: 'notice'; code: 'going_away'; afterMs: number; url?: string; delayMs?: number };

/**
 * What an app may have to read again. `directory` is the people, the groups and the company. `account` is what the user has
 * entered: favourites, blocks, settings, working hours, plans, leave, and the chosen status, note and location.
 */
export type Changed = 'directory' | 'account';

export type ServerFrame = Welcome | Batch | Done | ({ type: 'error'; id?: number; time?: number } & Failure) | Notice | GroupFrame | RoomFrame | { type: 'changed'; kinds: Changed[] } | { type: 'pong'; pingAfterMs?: number };

/** The error codes that a node returns. docs/limits.md explains them. */
export const nodeErrors = [
  'bad_duration', 'bad_id', 'bad_json', 'bad_note', 'bad_request', 'bad_state', 'enumeration_guard', 'feed_partial',
  'forbidden', 'going_away', 'internal', 'issuer_unavailable', 'memory_low', 'method_not_allowed', 'min_copies', 'moved',
  'no_gateway', 'no_session', 'not_found', 'older_member', 'outcome_unknown', 'overloaded', 'publish_rate',
  'publisher_full', 'rate_limited', 'resync', 'storage_failed', 'storage_low', 'subscription_limit', 'token_expired',
  'token_invalid', 'token_missing', 'token_too_large', 'too_large', 'too_many_blocks', 'too_many_connections',
  'too_many_endpoints', 'too_many_from_address', 'too_many_headers', 'too_many_ids', 'too_many_subscriptions',
  'too_slow', 'unsupported_encoding', 'version_conflict',
] as const;

/**
 * The SDK's own error codes: the node did not answer, the client has ended, an option is invalid, or `token()` failed.
 */
export type OwnError = 'no_answer' | 'ended' | 'bad_option' | 'no_token';
export type ErrorCode = (typeof nodeErrors)[number] | OwnError;

/** How the client reacts to a close code. After a code that is not listed, it reconnects within 1 to 30 s. */
export interface Closing {
  /** Stop reconnecting: `now`, or with `repeated` after the third such close in a row. A stale token does not count. */
  end?: 'now' | 'repeated';
  /** Start a new session instead of resuming. */
  fresh?: true;
  waitMs?: number;
  why: string;
}

const misunderstood = { end: 'repeated', fresh: true } as const;

export const closeCodes: Record<number, Closing> = {
  1000: { end: 'now', why: 'signed out' },
  1002: { ...misunderstood, why: 'bad frame' },
  1003: { ...misunderstood, why: 'wrong kind of frame' },
  1007: { ...misunderstood, why: 'the text is not UTF-8' },
  1008: { ...misunderstood, why: 'protocol error' },
  1009: { ...misunderstood, why: 'the frame is too large' },
  1011: { why: 'internal error' },
  4401: { end: 'repeated', why: 'the token is not valid' },
  4403: { end: 'now', why: 'the node refused the connection' },
  4408: { why: 'the connection was silent or too slow' },
  4409: { end: 'now', why: 'the same endpoint connected elsewhere' },
  4429: { waitMs: 30_000, why: 'too many frames or endpoints' },
  4503: { why: 'the node goes away' },
};
