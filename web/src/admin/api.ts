// Requests to the admin API, and the session whose token they carry.

import { useEffect, useState } from 'preact/hooks';
import { Store } from '../store.js';
import type { Operator, Role } from './reports.js';

const TOKEN_KEY = 'rollcall.adminToken';
const TIMEOUT = 15_000; // ms; a node itself waits only 3 s for other members
const roles: Role[] = ['read', 'helpdesk', 'full'];

/** The node has refused a request. */
export class Refusal extends Error {
  /** `field` is set if the node names the one that has caused it. */
  constructor(readonly status: number, message: string, readonly field?: string) {
    super(message);
  }

  /** The message without the name of the field or parameter with which it may begin. */
  get reason(): string {
    return this.message.replace(/^[\w.[\]]+: /, '');
  }
}

/** Returns an error as a sentence. The node's messages begin with the API's name of what it refuses. */
export function inWords(error: Error): string {
  if (!(error instanceof Refusal) || error.reason === error.message) return error.message;
  const words = error.message.split(':')[0]!.replace(/^.*\./, '').replace(/[A-Z]/g, (capital) => ` ${capital.toLowerCase()}`);
  const subject = `The ${subjects[words] ?? words}`;
  if (error.reason.startsWith('want ')) return `${subject} must be ${error.reason.slice('want '.length)}.`;
  return /^(is|has|must|comes|belongs|contains) /.test(error.reason) ? `${subject} ${error.reason}.` : `${error.reason}.`;
}

const subjects: Record<string, string> = { user: 'person', group: 'team', at: 'time', expires: 'end' };

export interface Session {
  /** Empty in development mode. */
  token?: string;
  operator?: Operator;
  /** Why the last session has ended, unless the operator signed out. */
  ended?: string;
}

export const session = new Store<Session>({});

export const hasRole = (role: Role): boolean => roles.indexOf(session.value.operator!.role) >= roles.indexOf(role);

/** Calls `use` with the storage of this tab. If the browser refuses storage, a session lasts until the page is reloaded. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}

export const savedToken = (): string => withStorage((storage) => storage.getItem(TOKEN_KEY)) ?? '';

export async function signIn(token: string): Promise<void> {
  const operator = await request<Operator>('GET', 'whoami', {}, { token });
  withStorage((storage) => storage.setItem(TOKEN_KEY, token));
  session.set({ token, operator });
}

export function signOut(ended?: string): void {
  withStorage((storage) => storage.removeItem(TOKEN_KEY));
  session.set({ ended });
}

type Query = Record<string, string | number | boolean | string[] | undefined>;

interface Options {
  token?: string;
  timeout?: number;
  body?: Blob;
}

/** Returns the options of a request with a JSON body. */
export const json = (value: object): Options => ({ body: new Blob([JSON.stringify(value)], { type: 'application/json' }) });

/** Returns the cluster's time in Unix microseconds, or this computer's if a proxy does not pass the route on. */
async function clusterTime(): Promise<number> {
  const response = await fetch('v1/time', { cache: 'no-store', signal: AbortSignal.timeout(TIMEOUT) }).catch(() => undefined);
  if (!response) throw new Error('The node did not answer.');
  const body: { time?: number } | undefined = await response.json().catch(() => undefined);
  return body?.time ?? Date.now() * 1000;
}

/** Sends a request, leaving out empty parameters. A CSV file comes back as a Blob. It throws a Refusal, or a plain Error if the node did not answer. */
export async function request<T>(method: string, route: string, query: Query = {}, { token = session.value.token, timeout = TIMEOUT, body: sent }: Options = {}): Promise<T> {
  const parameters = new URLSearchParams(Object.entries(query).flatMap(([name, value]) => (value === undefined || value === '' ? [] : [value].flat().map((one) => [name, String(one)]))));
  // The scheme "Page" tells the node that the page itself has the token, and that no proxy has added it.
  const headers: Record<string, string> = { Authorization: `Page ${token}` };
  // With its date, a write that is delayed on its way cannot undo a later one.
  if (method !== 'GET') headers['Rollcall-Sent-At'] = String(await clusterTime());
  // Under the page's own referrer policy, no-referrer, some browsers send "null" as the Origin.
  const init: RequestInit = {
    method, body: sent, headers, referrerPolicy: 'same-origin', cache: 'no-store', signal: AbortSignal.timeout(timeout),
  };
  const response = await fetch(`admin/v1/${route}?${parameters}`, init).catch(() => undefined);
  const body = await (response?.headers.get('Content-Type')?.startsWith('text/csv') ? response.blob() : response?.json())?.catch(() => undefined);
  if (response?.ok && body) return body;
  if (response?.status === 414 || response?.status === 431) throw new Refusal(response.status, 'The request is too long. Select or type less.');
  if (!response || !body?.error) {
    const status = response && !response.ok ? ` (HTTP status ${response.status})` : '';
    throw new Error(`The node did not answer${status}.${method === 'GET' ? '' : ' It may have made the change all the same.'}`);
  }
  if (response.status === 401 && token === session.value.token) signOut('The node no longer accepts your token.');
  throw new Refusal(response.status, body.error.message, body.error.field);
}

export interface Answer<T> {
  value?: T;
  error?: Error;
  /** A request is in flight, so `value` and `error` belong to the one before. */
  waiting: boolean;
}

/** Counts the occasions on which the node may have something else to say. The watch of the cluster's health advances it. */
export const edition = new Store(0);

/**
 * Calls `read`, and again when `inputs` change. A failure drops the previous value, so that it cannot be taken for the new one.
 * Unless `once` is set, the answer then follows the node.
 */
export function useAnswer<T>(read: (signal: AbortSignal) => Promise<T>, inputs: unknown[], { once = false } = {}): Answer<T> {
  const [answer, setAnswer] = useState<Answer<T>>({ waiting: true });
  useEffect(() => {
    const abort = new AbortController();
    const { signal } = abort;
    const ask = (following: boolean) =>
      read(signal).then(
        (value) => signal.aborted || setAnswer({ value, waiting: false }),
        (error: Error) => {
          // An outage must not close a form in which somebody types. The frame says that the page may be out of date.
          const outage = following && !(error instanceof Refusal && error.status < 500);
          if (!signal.aborted && !outage) setAnswer({ error, waiting: false });
        },
      );
    setAnswer((previous) => ({ ...previous, waiting: true }));
    let asked: Promise<unknown> = ask(false);
    const follow = () => (asked = asked.then(() => signal.aborted || ask(true))); // in turn, so that no older answer comes last
    if (!once) signal.addEventListener('abort', edition.subscribe(() => void follow()));
    return () => abort.abort();
  }, inputs);
  return answer;
}
