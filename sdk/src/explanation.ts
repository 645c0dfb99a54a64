// The request and response of GET /v1/explain. Times are RFC 3339. Texts are plain English, meant for people.

import type { Activity, Availability, Presence } from './protocol.js';

export interface ExplainOptions {
  /** By default the token's user. Others need an administrator's token. */
  user?: string;
  /** Also explains what this viewer sees of the user, and why. */
  viewer?: string;
  /** A moment within the history, also as `10:02` or `10m ago`. By default now. */
  at?: Date | string;
  /**
   * Hypothetical conditions, such as `blocked`, `without calendar` or `policy awayAfter=20m`. They affect only the
   * answer.
   */
  if?: readonly string[];
  /** The time zone of `at` and of the times in texts. By default this machine's. */
  timeZone?: string;
}

/** Explains why a user has a certain presence. */
export interface Explanation {
  /** The answer in one sentence. */
  summary: string;
  user: string;
  userName?: string;
  /** The current time on the node. */
  now: string;
  /** The moment that is explained. */
  at: string;
  since?: string;
  presence: Presence;
  /** The rule that won. */
  rule: 'noSession' | 'preferred' | 'call' | 'focus' | 'meeting' | 'session' | 'idle' | 'notAgreed';
  sources: ExplainedSource[];
  /** The next change if nothing more is published. For a past moment, the change that followed it. */
  next?: Transition;
  viewer?: ExplainedView;
  if?: string[];
  /**
   * The whole history, oldest first, regardless of `at`. `retention` is ISO 8601, and `PT0S` if the tenant keeps no
   * history.
   */
  history: { retention: string; entries: Transition[] };
  /** The node that supplied the data. */
  node: string;
  /** The answer may be out of date; `warnings` has the reason. */
  stale: boolean;
  warnings: string[];
}

export interface ExplainedSource {
  key: string;
  kind: 'device' | 'app' | 'calendar' | 'call' | 'preferred' | 'location' | 'note' | 'plan';
  /** Contains the source's key, which for a connector is its name. */
  name: string;
  /** The name of the API key with which the source was published. */
  by?: string;
  said: string;
  saidAt: string;
  until?: string;
  lastActive?: string;
  /** The node through which the source was published. */
  node?: string;
  outcome: 'won' | 'lost' | 'shown' | 'upcoming' | 'ended';
  /** Why a device is absent, such as `silent`, `revoked` or `nodeLost`. Later releases may add causes. */
  ending?: string;
  reason: string;
}

export interface ExplainedView {
  user: string;
  view: 'Full' | 'Hidden' | 'Unknown';
  rule: 'self' | 'sameTenant' | 'federated' | 'block' | 'privacy' | 'federation' | 'viewerFederation';
  reason: string;
  presence: Presence;
}

/** A change of presence with its cause. */
export interface Transition {
  at: string;
  availability: Availability;
  activity: Activity;
  cause: string;
  kind: 'start' | 'publish' | 'lost' | 'fade' | 'expiry' | 'calendar' | 'policy' | 'block' | 'erase' | 'merge';
  /** Why a device went offline without signing out, as in `ExplainedSource`. */
  ending?: string;
  node?: string;
  /** Changes before this one are missing. */
  gap?: boolean;
}
