// The page's access to the node, which components get from a context, and the hooks that follow it.

import type { Changed, Client, PresenceError, State, WatchedPresence } from '@rollcall/sdk';
import { Directory } from '@rollcall/sdk/directory';
import { Schedule } from '@rollcall/sdk/schedule';
import { createContext } from 'preact';
import { useContext, useEffect, useLayoutEffect, useState } from 'preact/hooks';
import { current, watchCurrent } from '@rollcall/sdk/display';
import { Photos } from './people/photos.js';
import { Store, useRedraw, useStore } from './store.js';

/** The node's address. It is relative to the page, which therefore works under any path of a proxy. */
export const server = new URL('.', location.href).href;

export class Connection {
  readonly directory: Directory;
  readonly schedule: Schedule;
  readonly photos: Photos;
  /** How often the client has connected. */
  readonly connects = new Store(0);
  /** Counts the changes of each kind of data, including each new connection. All reads from the node follow these. */
  readonly changes: Record<Changed, Store<number>> = { directory: new Store(0), account: new Store(0) };

  /** `client` needs the option `changeNotices`. */
  constructor(readonly client: Client) {
    this.directory = new Directory(client.api);
    this.schedule = new Schedule(client.api);
    this.photos = new Photos(this.directory);
    let before = client.state.status;
    client.on('state', ({ status }) => {
      if (status === 'connected' && before !== status) this.connects.set(this.connects.value + 1);
      before = status;
    });
    client.on('changed', (kind) => kind in this.changes && this.changed(kind));
    this.changes.directory.subscribe(() => setTimeout(() => this.photos.dropUnused(), READ_AGAIN));
  }

  /** Makes the page read a kind of data again. After a write of its own it need not wait for the node's notice. */
  changed(kind: Changed): void {
    this.changes[kind].set(this.changes[kind].value + 1);
  }
}

/** The ms after which a read that has failed for the moment is repeated. No notice would come for what it has missed. */
export const READ_AGAIN = 10_000;

export const passes = ({ code, retryAfterMs }: Partial<PresenceError>): boolean => code === 'no_answer' || !!retryAfterMs;

export const ConnectionContext = createContext<Connection>(undefined!);
export const useConnection = (): Connection => useContext(ConnectionContext);

export function useClientState(): State {
  const { client } = useConnection();
  const redraw = useRedraw();
  useLayoutEffect(() => client.on('state', redraw), [client]);
  return client.state;
}

/** Watches users, and returns their presences in the same order. A stale one is `PresenceUnknown` with `lastKnown`. */
export function usePresences(users: readonly string[]): (WatchedPresence | undefined)[] {
  const { client } = useConnection();
  const redraw = useRedraw();
  useLayoutEffect(() => watchCurrent(client, users, redraw, { quiet: true }), [client, users.join()]);
  return users.map((user) => current(client, user));
}

export const usePresence = (user: string): WatchedPresence | undefined => usePresences([user])[0];

export interface Loaded<T> {
  value?: T;
  error?: Error;
  reload: () => void;
}

/**
 * Reads data from the node, and reads it again when `inputs` change, after each reconnect, and when the node says that the
 * kind of data which it `follows` has changed. The previous value stays until the next one has arrived.
 */
export function useLoaded<T>(read: (signal: AbortSignal) => Promise<T>, inputs: unknown[], follows?: Changed): Loaded<T> {
  const { connects, changes } = useConnection();
  const edition = useStore(follows ? changes[follows] : connects);
  const [result, setResult] = useState<Omit<Loaded<T>, 'reload'>>({});
  const [round, setRound] = useState(0);
  const reload = () => setRound((n) => n + 1);
  useEffect(() => {
    if (!edition) return;
    const abort = new AbortController();
    const { signal } = abort;
    read(signal).then(
      (value) => signal.aborted || setResult({ value }),
      (error: PresenceError) => {
        if (signal.aborted) return;
        setResult(({ value }) => ({ value, error }));
        if (passes(error)) setTimeout(() => signal.aborted || reload(), READ_AGAIN);
      },
    );
    return () => abort.abort();
  }, [edition, round, ...inputs]);
  return { ...result, reload };
}
