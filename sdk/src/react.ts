'use client';

import { createContext, createElement, useCallback, useContext, useEffect, useInsertionEffect, useMemo, useRef, useState, useSyncExternalStore, type ReactNode } from 'react';
import type { DetailedHTMLProps, HTMLAttributes } from 'react';
import { current, watchCurrent } from './current.js';
import type { Person, PresenceBadge, PresenceList, PresencePicker, PresenceRoom, Shown } from './elements/index.js';
import { connect, type Client, type ClientOptions, type PresenceError, type State, type User, type WatchedPresence, type WatchOptions } from './index.js';
import { enterRoom, type Room, type RoomOptions, type RoomView } from './rooms.js';
import type { TokenRequest } from './tokens.js';

interface Connection {
  client?: Client;
  /** The state while there is no client. */
  state: State;
}

const CONNECTING: State = { status: 'connecting' };
const NONE: Connection = { state: CONNECTING };
const Context = createContext<Connection | undefined>(undefined);

export interface PresenceProviderProps extends Partial<Omit<ClientOptions, 'token'>> {
  /** A client that the app connects and closes itself. If it is set, the other options are ignored. */
  client?: Client | null;
  /**
   * The provider connects while this is set. Passing a new function does not reconnect: for another user or a new
   * sign-in, give the provider another `key`.
   */
  token?: ClientOptions['token'] | null;
  children?: ReactNode;
}

/**
 * Provides a client to the hooks below it: either `client`, or one that it connects with `server` and `token` after
 * mounting.
 */
export function PresenceProvider({ client, children, ...options }: PresenceProviderProps): ReactNode {
  const own = useOwnClient(client ? {} : options);
  const value = useMemo(() => (client ? { ...NONE, client } : own), [client, own]);
  return createElement(Context.Provider, { value }, children);
}

// Effects do not run on a server. StrictMode runs them twice, so each run has its own client.
function useOwnClient(options: Omit<PresenceProviderProps, 'client' | 'children'>): Connection {
  const [connection, setConnection] = useState(NONE);
  const latest = useRef(options);
  const warned = useRef<Client>(undefined);
  // This runs before the effects of children, which may publish.
  useInsertionEffect(() => {
    const { client } = connection;
    const changed = options.token && options.token !== latest.current.token;
    latest.current = options;
    if (!changed || !client) return;
    client.tokenChanged({ lazy: true }); // an inline function is new at each render
    if (client.state.status !== 'ended' || warned.current === client) return;
    warned.current = client;
    console.warn("rollcall: the provider's client has ended, and a new token does not reconnect: change its key, or pass token={null} while signed out");
  });
  const { token, onUnknown, WebSocket: _, ...plain } = options;
  const settings = token ? JSON.stringify([plain, !!onUnknown, typeof token]) : undefined;
  useEffect(() => {
    if (!settings) return;
    let client: Client | undefined;
    try {
      client = connect(following(latest));
      setConnection({ ...NONE, client });
    } catch (err) { // an exception in an effect would unmount the whole app
      console.error(err);
      setConnection({ state: { status: 'ended', error: err as PresenceError } });
    }
    return () => {
      client?.close();
      setConnection(NONE);
    };
  }, [settings]);
  return connection;
}

// Returns options whose callbacks are always those of the latest render.
function following(latest: { current: PresenceProviderProps }): ClientOptions {
  const options = latest.current as ClientOptions;
  return {
    ...options,
    token: typeof options.token === 'function' ? (request) => latest.current.token?.(request) ?? '' : options.token, // pass a non-function on, so that `connect` rejects it
    onUnknown: latest.current.onUnknown && ((names) => latest.current.onUnknown?.(names)),
  };
}

function useProvided(): Connection {
  const connection = useContext(Context);
  if (!connection) throw new Error('the presence hooks need a <PresenceProvider> above them');
  return connection;
}

/** Returns the provider's client, for publishing, or undefined while there is none. */
export function usePresenceClient(): Client | undefined {
  return useProvided().client;
}

/**
 * A user's presence, watched while the component is mounted. It is undefined until it is known, and for a missing or malformed
 * user. While it cannot be kept up to date it is `PresenceUnknown`, with `stale` and `lastKnown`. In a hidden page its
 * updates may wait; pass `quiet: false` if the component acts on them, or shows them in the tab's title.
 */
export function usePresence(user: User | null | undefined, { quiet = true }: WatchOptions = {}): WatchedPresence | undefined {
  const { client } = useProvided();
  const watch = useCallback((changed: () => void) => (client ? watchCurrent(client, [user], changed, { quiet }) : () => {}), [client, user, quiet]);
  return useSyncExternalStore(watch, () => current(client, user), () => undefined);
}

/** The state of the connection; `connecting` on a server and while the provider has no client. */
export function useConnection(): State {
  const { client, state } = useProvided();
  const watch = useCallback((changed: () => void) => client?.on('state', changed) ?? (() => {}), [client]);
  return useSyncExternalStore(watch, () => client?.state ?? state, () => CONNECTING);
}

export interface UsedRoom<Data = unknown> extends RoomView<Data> {
  /** Call it at each keystroke, and with `false` to end typing at once. It stays the same function. */
  setTyping: (typing?: boolean) => void;
}

const NO_VIEW: RoomView<never> = { members: [], total: 0, typing: [], stale: true };

/**
 * Keeps the user in a room while the component is mounted, and returns its view. That is empty and stale until the node
 * has answered, and without a room. Options may be new objects and functions at each render.
 */
export function useRoom<Data = unknown>(room: string | null | undefined, { data, size, listen, grant }: RoomOptions<Data> = {}): UsedRoom<Data> {
  const { client } = useProvided();
  const entered = useRef<Room<Data>>(undefined);
  const latestGrant = useRef(grant);
  const [seen, setSeen] = useState<{ client: Client; room: string; view: RoomView<Data> }>();
  const [mistake, setMistake] = useState<PresenceError>();
  useInsertionEffect(() => void (latestGrant.current = grant ?? latestGrant.current));
  const stay = [client, room, size, listen, !!grant];
  useEffect(() => () => {
    entered.current?.leave();
    entered.current = undefined;
  }, stay);
  useEffect(() => {
    setMistake(undefined);
    if (!client || !room) return;
    try {
      const options = { data, size, listen, grant: grant && ((name: string, request: TokenRequest) => latestGrant.current!(name, request)) };
      entered.current ??= enterRoom(client, room, options, (view) => setSeen({ client, room, view }));
      entered.current.setData(data);
    } catch (err) { // an exception in an effect would unmount the whole app
      setMistake(err as PresenceError);
    }
  }, [...stay, JSON.stringify(data)]);
  useEffect(() => () => setSeen(undefined), [client, room]);
  const setTyping = useCallback((typing?: boolean) => entered.current?.setTyping(typing), []);
  const view = seen && seen.client === client && seen.room === room ? seen.view : NO_VIEW;
  return useMemo(() => ({ ...view, ...(mistake && { error: mistake }), setTyping }), [view, mistake, setTyping]);
}

type ElementProps<E, Own> = DetailedHTMLProps<HTMLAttributes<E>, E> & Own & { client?: Client };

/** The elements of `@rollcall/sdk/elements` in JSX. Objects and `onchoose` need React 19. */
export interface PresenceElements {
  'presence-badge': ElementProps<PresenceBadge, { user?: User | null; name?: string; text?: boolean; presence?: Shown }>;
  'presence-list': ElementProps<PresenceList, { people?: readonly Person[]; onchoose?: (event: CustomEvent<Person>) => void }>;
  'presence-picker': ElementProps<PresencePicker, { expanded?: boolean }>;
  'presence-room': ElementProps<PresenceRoom, { room?: string | null; max?: number; listen?: boolean } & Partial<Pick<PresenceRoom, 'data' | 'grant' | 'describe'>>>;
}

declare module 'react' {
  namespace JSX {
    interface IntrinsicElements extends PresenceElements {}
  }
}
