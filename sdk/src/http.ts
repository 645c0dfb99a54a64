// Sends HTTP requests to the nodes of a cluster, and leaves a node that is dead or hangs.

import type { Clock } from './clock.js';
import { networkCause } from './diagnosis.js';
import { PresenceError } from './errors.js';
import type { Failure } from './protocol.js';
import type { Servers } from './servers.js';

const READ_WAIT = 10_000; // ms until the answer to a read must begin
const LONG_WAIT = 30_000; // ms for a write, which may upload a photo or wait for other nodes, and for an answer's body
const SILENCE = 40_000; // ms without data after which a stream is lost, unless the node names a time, as 1.1.0 does not
const UNAVAILABLE = [502, 503, 504]; // how a proxy reports a node that it cannot reach

export interface Call {
  method?: string;
  headers: Record<string, string>;
  body?: string;
  signal?: AbortSignal;
  cache?: 'no-store';
  /** The request changes something, so it is not repeated at another address. */
  write?: boolean;
  /** The answer's body does not end. Read it with `lines`. */
  stream?: boolean;
}

export interface Answer {
  response: Response;
  server: string;
  /** The cause, if the status is not a success. */
  refusal?: PresenceError;
}

export class Http {
  #servers: Servers;
  #clock: Clock;

  constructor(servers: Servers, clock: Clock) {
    this.#servers = servers;
    this.#clock = clock;
  }

  /** Returns a node's answer. It rejects if no node has answered; a read tries each address before that. */
  async send(path: string, call: Call): Promise<Answer> {
    for (let left = call.write ? 1 : this.#servers.count; ;) {
      const server = this.#servers.present;
      try {
        return await this.#attempt(server, path, call);
      } catch (err) {
        if (call.signal?.aborted) throw err;
        this.#servers.failed(server);
        if (!--left) throw err;
      }
    }
  }

  /** Yields the lines of a stream that are not empty. It ends with an error if the node falls silent. */
  async *lines({ response, server }: Answer, signal?: AbortSignal): AsyncGenerator<string, void> {
    const reader = response.body!.getReader();
    const cancel = () => void reader.cancel().catch(() => {});
    const decoder = new TextDecoder();
    const silence = Number(response.headers.get('Rollcall-Max-Silence')) * 1000 || SILENCE;
    signal?.addEventListener('abort', cancel);
    try {
      for (let text = ''; !signal?.aborted;) {
        const timer = setTimeout(cancel, silence);
        const { value } = await reader.read().catch(() => ({ value: undefined }));
        clearTimeout(timer);
        if (!value) break;
        const whole = (text + decoder.decode(value, { stream: true })).split('\n');
        text = whole.pop()!;
        yield* whole.filter((line) => line.trim());
      }
      if (!signal?.aborted) this.#servers.failed(server);
      throw new PresenceError({ code: 'no_answer', message: `${server} has stopped sending` });
    } finally {
      signal?.removeEventListener('abort', cancel);
      cancel();
    }
  }

  async #attempt(server: string, path: string, call: Call): Promise<Answer> {
    const response = await fetchInTime(server + path, call);
    this.#clock.observe(Number(response.headers.get('Rollcall-Time')));
    if (response.ok) return { response, server };
    const body = (await response.json().catch(() => undefined)) as { error?: Failure } | undefined;
    const message = `${call.method ?? 'GET'} ${path} answered ${response.status}`;
    const refusal = new PresenceError(body?.error?.code ? body.error : { code: 'no_answer', message });
    if (UNAVAILABLE.includes(response.status) && ['no_answer', 'going_away'].includes(refusal.code)) throw refusal;
    return { response, server, refusal };
  }
}

// Returns a response whose body has arrived, unless it is a stream. React Native lacks AbortSignal.timeout and .any.
async function fetchInTime(url: string, { signal, write, stream, ...init }: Call): Promise<Response> {
  const control = new AbortController();
  const abort = () => control.abort();
  let timer = setTimeout(abort, write ? LONG_WAIT : READ_WAIT);
  signal?.addEventListener('abort', abort);
  if (signal?.aborted) abort();
  try {
    const response = await fetch(url, { ...init, signal: control.signal });
    clearTimeout(timer);
    timer = setTimeout(abort, LONG_WAIT);
    if (!stream || !response.ok) await response.clone?.().blob(); // a stub in a test may lack it
    return response;
  } catch (err) {
    let cause = `${(err as Error).message}${networkCause(err)}: check server, and the node's --origin`;
    if (control.signal.aborted) cause = signal?.aborted ? 'the request was aborted' : 'the node does not answer';
    throw new PresenceError({ code: 'no_answer', message: `${url}: ${cause}` });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  }
}
