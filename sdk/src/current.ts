// What the elements and hooks show while a watched presence is not up to date.

import type { WatchOptions } from './attention.js';
import type { Client } from './client.js';
import type { Presence } from './protocol.js';
import type { WatchedPresence } from './stale.js';
import type { User } from './users.js';

// Substitutes are cached because React and the list element compare presences by identity.
const substitutes = /* @__PURE__ */ new WeakMap<Presence, WatchedPresence>();

/** Returns the presence to show: `PresenceUnknown` in place of a stale one. */
export function current(client: Client | undefined, user: User | null | undefined): WatchedPresence | undefined {
  const presence = client?.get(user);
  if (!presence || (!presence.stale && client?.state.status === 'connected')) return presence;
  if (!substitutes.has(presence)) {
    const { user: id, userName, version } = presence;
    const unknown = 'PresenceUnknown';
    substitutes.set(presence, { user: id, userName, version, availability: unknown, activity: unknown, stale: true, lastKnown: presence });
  }
  return substitutes.get(presence);
}

/** Watches users and calls `changed` whenever `current` may have a new result for one of them. Returns a function that ends the watch. */
export function watchCurrent(client: Client, users: readonly (User | null | undefined)[], changed: () => void, options?: WatchOptions): () => void {
  let { status } = client.state;
  const listener = () => changed(); // a new wrapper, because `on` registers each function only once
  const ends = [
    client.watch(users, listener, options),
    client.on('stale', listener),
    client.on('state', (state) => {
      if (state.status === status) return;
      status = state.status;
      changed();
    }),
  ];
  return () => ends.forEach((end) => end());
}
