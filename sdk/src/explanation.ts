// The question and the answer of GET /v1/explain. Times are RFC 3339; texts are plain English for people to read.

import type { Activity, Availability, Presence } from './protocol.js';

export interface ExplainOptions {
  /** By default the token's user. Others need an administrator's token. */
  user?: string;
  /** Adds what this user sees, and why. */
  viewer?: string;
  /** A moment within the history, also as `10:02` or `10m ago`. By default now. */
  at?: Date | string;
  /** Assumptions that change nothing, such as `blocked`, `without calendar` or `policy awayAfter=20m`. */
  if?: readonly string[];
  /** Of `at` and of the times in texts. By default this machine's. */
  timeZone?: string;
}

/** Why somebody is shown so. */
export interface Explanation {
  /** The answer in one sentence. */
  summary: string;
  user: string;
  userName?: string;
  /** The node's clock. */
  now: string;
  /** The moment that is explained. */
  at: string;
  since?: string;
  presence: Presence;
  /** The rule that won. */
  rule: 'noSession' | 'preferred' | 'call' | 'focus' | 'meeting' | 'session' | 'idle';
  sources: ExplainedSource[];
  /** The next change if nothing is published; of a past moment, the change that followed. */
  next?: Transition;
  viewer?: ExplainedView;
  if?: string[];
  /** All of it, oldest first, whatever `at` is. `retention` is ISO 8601, and `PT0S` where the tenant keeps none. */
  history: { retention: string; entries: Transition[] };
  /** The node whose data this is. */
  node: string;
  /** The answer may be old; `warnings` say why. */
  stale: boolean;
  warnings: string[];
}

export interface ExplainedSource {
  key: string;
  kind: 'device' | 'app' | 'calendar' | 'call' | 'preferred' | 'location' | 'note';
  name: string;
  said: string;
  saidAt: string;
  until?: string;
  lastActive?: string;
  /** The node through which it spoke. */
  node?: string;
  outcome: 'won' | 'lost' | 'shown' | 'upcoming' | 'ended';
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
  node?: string;
  /** Changes before this one are missing. */
  gap?: boolean;
}
