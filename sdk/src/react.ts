import { createContext, createElement, useCallback, useContext, useSyncExternalStore, type ReactNode } from 'react';
import type { Client } from './client.js';
import type { Presence } from './protocol.js';
import type { State } from './state.js';

const Context = createContext<Client | undefined>(undefined);

/** Gives the hooks below it their client. */
export function PresenceProvider({ client, children }: { client: Client; children?: ReactNode }): ReactNode {
  return createElement(Context.Provider, { value: client }, children);
}

function useClient(): Client {
  const client = useContext(Context);
  if (!client) throw new Error('usePresence needs a <PresenceProvider client={...}> above it');
  return client;
}

/** Somebody's presence, followed while the component is there; undefined before it is known. */
export function usePresence(user: string): Presence | undefined {
  const client = useClient();
  const watch = useCallback((changed: () => void) => client.watch(user, changed), [client, user]);
  const get = () => client.get(user);
  return useSyncExternalStore(watch, get, () => undefined);
}

/** How the connection is. */
export function useConnection(): State {
  const client = useClient();
  const get = () => client.state;
  return useSyncExternalStore(useCallback((changed: () => void) => client.on('state', changed), [client]), get, get);
}
