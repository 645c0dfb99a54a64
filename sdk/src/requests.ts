// The queue of unanswered requests, in the order in which they were made. Requests that are unanswered when a
// connection ends are sent again on the next one.

import { PresenceError } from './errors.js';
import type { ClientFrame, Done } from './protocol.js';

export const TIMEOUT = 20_000; // ms per request, including reconnects and retry delays
const LONGEST_WAIT = 30_000; // longest retry delay, in ms, that is waited for instead of failing the request
const MINUTE = 60_000;
const RATE = 100; // frames per minute; the node accepts 120
const BURST = 20;
const WATCH_BURST = 10; // half the node's burst, in case the network delays frames and delivers them together
const ROOMS_REFILL = 6_000; // ms in which as many frames of rooms as there may be rooms are allowed again; the node needs 5 s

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
  #lastSent = false; // nothing may follow an unrefused bye or farewell: a later write would have a newer timestamp and undo it
  #frames = new Budget(MINUTE / RATE, BURST);
  #watches = this.#frames;
  #rooms?: Budget; // of the frames of rooms that do not count like watches

  /** Resets the rate limits for a new connection. */
  connected(watchRate: number, maxRooms: number): void {
    this.#rooms = new Budget(ROOMS_REFILL / maxRooms, 2 * maxRooms);
    this.#frames = new Budget(MINUTE / RATE, BURST);
    this.#watches = new Budget(1000 / watchRate, WATCH_BURST);
  }

  /** Returns the ms until a watch frame may be sent. */
  watchWait(now: number): number {
    return this.#watches.wait(now);
  }

  /** Whether a publish of the device's state or a sign-out is pending. An older device state must not be sent after it. */
  get tellsDevice(): boolean {
    return this.leavesDevice !== undefined;
  }

  /** Whether the device has a state after its pending publishes and sign-out; undefined if there are none. */
  get leavesDevice(): boolean | undefined {
    const last = [...this.#waiting.values()].filter(({ frame }) => isAboutDevice(frame)).at(-1);
    return last && last.frame.type === 'publish' && !('clear' in last.frame);
  }

  /** Whether a request waits that outlasts a connection, and so is worth one in the background. */
  get hasErrand(): boolean {
    return [...this.#waiting.values()].some(({ until }) => until < Infinity);
  }

  /** Withdraws the farewell, which tells the node of the background. Reports whether there was one. */
  dropFarewell(): boolean {
    const farewell = [...this.#waiting.values()].find(({ frame }) => frame.type === 'activity');
    if (farewell) this.done({ type: 'done', id: farewell.id });
    return !!farewell;
  }

  /** Queues a request with a timeout in ms. With an infinite timeout, it fails when the current connection ends. */
  add(frame: Asking, timeout = TIMEOUT): Promise<Done> {
    const id = ++this.#lastId;
    return new Promise((resolve, reject) => {
      const late = () => this.#settle(id)?.reject(noAnswer('the node does not answer'));
      const timer = timeout < Infinity ? setTimeout(late, timeout) : undefined;
      this.#waiting.set(id, { id, frame, sent: false, after: 0, until: Date.now() + timeout, timer, resolve, reject });
    });
  }

  /**
   * Returns the next frame to send, or the ms until one is due. Publishes and the farewell are sent one at a time, so
   * that the last one wins.
   */
  next(now: number): (Asking & { id: number }) | number {
    if (this.#lastSent) return Infinity;
    let soonest = Infinity;
    let publishing = false;
    for (const request of this.#waiting.values()) {
      const publish = request.frame.type === 'publish' || request.frame.type === 'activity';
      const held = request.sent || (publish && publishing);
      publishing ||= publish;
      if (held) continue;
      const usual = /watch|Room/.test(request.frame.type) ? this.#watches : this.#frames;
      const budget = /Room/.test(request.frame.type) && this.#rooms?.wait(now) === 0 ? this.#rooms : usual;
      const wait = Math.max(request.after - now, budget.wait(now));
      if (wait <= 0) {
        budget.take();
        request.sent = true;
        this.#lastSent = isLast(request.frame);
        return { ...request.frame, id: request.id };
      }
      soonest = Math.min(soonest, wait);
    }
    return soonest;
  }

  done(frame: Done): void {
    this.#settle(frame.id)?.resolve(frame);
  }

  /**
   * Handles a request's error, retrying a temporary one if the timeout allows. Returns false if the request is unknown.
   */
  refused(id: number, err: PresenceError): boolean {
    const request = this.#waiting.get(id);
    if (!request) return false;
    if (isLast(request.frame)) this.#lastSent = false;
    if (err.code === 'enumeration_guard') this.#watches = this.#frames; // slow down, because the node logs each such refusal
    const wait = err.users ? Infinity : err.retryAfterMs ?? Infinity; // an error about some users must not delay the frame's other users
    const again = Date.now() + wait;
    if (wait <= LONGEST_WAIT && again < request.until) Object.assign(request, { sent: false, after: again });
    else this.#settle(id)?.reject(err);
    return true;
  }

  /** Called when the connection is lost. Requests with a timeout will be sent again; the others fail. */
  lost(): void {
    this.#lastSent = false;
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

const isAboutDevice = (frame: Asking) => frame.type === 'bye' || (frame.type === 'publish' && frame.source === 'client');
const isLast = ({ type }: Asking) => type === 'bye' || type === 'activity';

function noAnswer(message: string): PresenceError {
  return new PresenceError({ code: 'no_answer', message });
}

/** A token bucket that keeps a connection within the node's frame rate limit. */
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
