// Whether a watched presence is up to date.

import type { Presence } from './protocol.js';

export interface WatchedPresence extends Presence {
  /** Updates for this user are not arriving at the moment, so the presence may be out of date. */
  stale?: true;
  /** The last presence received. Set only by `usePresence`, which returns a stale presence as `PresenceUnknown`. */
  lastKnown?: Presence;
}

export function withStale({ stale: _, ...presence }: WatchedPresence, stale: boolean): WatchedPresence {
  return stale ? { ...presence, stale } : presence;
}
