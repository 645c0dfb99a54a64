// Requests that wait for their answer, in the order in which they were made. What was not answered when a connection ended
// is sent again over the next one.

import { PresenceError } from './errors.js';
import type { ClientFrame, Done } from './protocol.js';

const TIMEOUT = 20_000; // ms for a request, with reconnects and with what the node asks to wait
const LONGEST_WAIT = 30_000; // ms that a refusal may ask for, to be waited for here
const MINUTE = 60_000;
const RATE = 100; // frames a minute, of the 120 that the node takes
const BURST = 20;
const WATCH_BURST = 10; // half of the node's, for frames that the network delays and delivers together

export type Asking = Extract<ClientFrame, { id?: number }>;

interface Request {
  id: number;
  frame: Asking;
  sent: boolean;
  after: number;
  until: number;
  timer?: ReturnType<typeof setTimeout>;
  resolve: (done: Done) => void;
  reject: (err: PresenceError) => void;
}

export class Requests {
  #waiting = new Map<number, Request>();
  #lastId = 0;
  #byeSent = false; // and not refused. A write after it has the later timestamp, and would bring back what the bye has ended
  #frames = new Budget(MINUTE / RATE, BURST);
  #watches = this.#frames;

  /** Begins the budgets of a new connection. Without `watchRate`, watch frames count like all others. */
  connected(watchRate?: number): void {
    this.#frames = new Budget(MINUTE / RATE, BURST);
    this.#watches = watchRate ? new Budget(1000 / watchRate, WATCH_BURST) : this.#frames;
  }

  /** Returns the ms until a watch frame may be sent. */
  watchWait(now: number): number {
    return this.#watches.wait(now);
  }

  /** A publish that is waiting says what the device shows: nothing older may follow it. */
  get tellsDevice(): boolean {
    return [...this.#waiting.values()].some(({ frame }) => frame.type === 'publish' && frame.source === 'client');
  }

  /** Takes a request that has so long. Without an end it belongs to the present connection. */
  add(frame: Asking, timeout = TIMEOUT): Promise<Done> {
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const late = () => this.#settle(id)?.reject(noAnswer('the node does not answer'));
      const timer = timeout < Infinity ? setTimeout(late, timeout) : undefined;
      this.#waiting.set(id, { id, frame, sent: false, after: 0, until: Date.now() + timeout, timer, resolve, reject });
    });
  }

  /** The next frame to send; a number: none is due for so many ms. Publishes go one by one, so that the last one counts. */
  next(now: number): (Asking & { id: number }) | number {
    if (this.#byeSent) return Infinity;
    let soonest = Infinity;
    let publishing = false;
    for (const request of this.#waiting.values()) {
      const publish = request.frame.type === 'publish';
      const held = request.sent || (publish && publishing);
      publishing ||= publish;
      if (held) continue;
      const budget = request.frame.type === 'watch' ? this.#watches : this.#frames;
      const wait = Math.max(request.after - now, budget.wait(now));
      if (wait <= 0) {
        budget.take();
        request.sent = true;
        this.#byeSent = request.frame.type === 'bye';
        return { ...request.frame, id: request.id };
      }
      soonest = Math.min(soonest, wait);
    }
    return soonest;
  }

  done(frame: Done): void {
    this.#settle(frame.id)?.resolve(frame);
  }

  /** A refusal that passes by itself is waited for, as long as the request has time. */
  refused(id: number, err: PresenceError): boolean {
    const request = this.#waiting.get(id);
    if (!request) return false;
    if (request.frame.type === 'bye') this.#byeSent = false;
    if (err.code === 'enumeration_guard') this.#watches = this.#frames; // the node logs each such refusal
    const wait = err.users ? Infinity : err.retryAfterMs ?? Infinity; // the other users of the frame must not wait
    const again = Date.now() + wait;
    if (wait <= LONGEST_WAIT && again < request.until) Object.assign(request, { sent: false, after: again });
    else this.#settle(id)?.reject(err);
    return true;
  }

  /** The connection is gone: all but what belonged to it is due again. */
  lost(): void {
    this.#byeSent = false;
    for (const request of this.#waiting.values()) {
      if (request.until < Infinity) request.sent = false;
      else this.#settle(request.id)?.reject(noAnswer('the connection was lost'));
    }
  }

  end(err: PresenceError): void {
    for (const id of [...this.#waiting.keys()]) this.#settle(id)?.reject(err);
  }

  #settle(id: number): Request | undefined {
    const request = this.#waiting.get(id);
    clearTimeout(request?.timer);
    this.#waiting.delete(id);
    return request;
  }
}

function noAnswer(message: string): PresenceError {
  return new PresenceError({ code: 'no_answer', message });
}

/** Keeps a connection within the frames that the node takes. */
class Budget {
  #spent = 0;
  #at = 0;
  #each: number;
  #burst: number;

  /** Allows `burst` frames at once, and one more every `each` ms. */
  constructor(each: number, burst: number) {
    this.#each = each;
    this.#burst = burst;
  }

  /** Returns the ms until there is room for a frame; 0 if there is room now. */
  wait(now: number): number {
    this.#spent = Math.max(0, this.#spent - Math.max(0, now - this.#at) / this.#each);
    this.#at = now;
    return Math.max(0, this.#spent - this.#burst + 1) * this.#each;
  }

  take(): void {
    this.#spent++;
  }
}
