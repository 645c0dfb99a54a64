// A scripted node: a WebSocket class that greets and answers, while the test says the rest and moves the clock.
import { mock } from 'node:test';
import { connect } from '../dist/index.js';

export const version = (n) => `A${String(n).padStart(20, '0')}`;
export const item = (user, n, availability = 'Available') => ({ user, version: version(n), availability, activity: availability });

const claims = { tid: '5c0a7a10-9d3e-4b61-8f21-000000000001', oid: 'a11ce000-6c1f-4f0e-a9be-000000000001' };
export const tokenFor = (seconds, n = 1) => `h.${btoa(JSON.stringify({ ...claims, exp: Date.now() / 1000 + seconds, n }))}.s`;

/** Everything that happens without a timer is done when this resolves. */
export async function settle() {
  for (let i = 0; i < 40; i++) await Promise.resolve();
}

export class Script {
  frames = [];
  urls = [];
  welcome = { session: 's1', resumed: false };
  answer = (frame) => ({ type: 'done', id: frame.id, version: version(1), refused: this.#refused(frame) });
  pong = { type: 'pong' };
  room = 1000; // of one endpoint
  #lists = new Map();
  up = true;
  refusal; // of every hello
  place; // the address to which a movable client is sent

  constructor() {
    const script = this;
    this.WebSocket = class {
      readyState = 0;
      constructor(url) {
        script.urls.push(url.split('?')[0]);
        this.url = new URL(url);
        script.sockets.push(this);
        queueMicrotask(() => {
          if (!script.up) return this.end(1006);
          this.readyState = 1;
          this.onopen();
        });
      }
      send(text) {
        queueMicrotask(() => script.#receive(this, JSON.parse(text)));
      }
      close(code) {
        this.closedWith = code ?? 1005;
        this.readyState = 3;
      }
      say(frame) {
        if (this.readyState === 1) this.onmessage({ data: JSON.stringify(frame) });
      }
      end(code, reason = '') {
        this.readyState = 3;
        this.onclose({ code, reason });
      }
    };
  }
  sockets = [];

  #refused({ socket, add = [], remove = [], replace }) {
    const list = replace ? new Set() : this.#lists.get(socket) ?? new Set();
    this.#lists.set(socket, list);
    remove.forEach((user) => list.delete(user));
    return add.filter((user) => list.size >= this.room || !list.add(user));
  }

  get socket() {
    return this.sockets.at(-1);
  }

  #receive(socket, frame) {
    this.frames.push(Object.assign(frame, { socket: this.sockets.indexOf(socket) }));
    if (this.silent) return;
    if (frame.type === 'hello' && this.refusal) {
      socket.say({ type: 'error', ...this.refusal });
      socket.end(4401, this.refusal.code);
    } else if (frame.movable && this.place) {
      socket.say({ type: 'notice', code: 'going_away', url: this.place });
      socket.end(4503);
    } else if (frame.type === 'hello') socket.say({ type: 'welcome', endpoint: frame.endpoint, url: '', watching: 0, user: 'me', pingMs: 25_000, maxMessage: 16_384, watchRate: 20, maxRooms: 128, ...this.welcome });
    else if (frame.type === 'ping') socket.say(this.pong);
    else if (frame.id) socket.say(this.answer(frame));
  }

  of(type) {
    return this.frames.filter((frame) => frame.type === type);
  }
}

/** Lets so many ms pass, with what happens on the way. */
export async function pass(ms) {
  for (let left = ms; left > 0; left -= 50) {
    mock.timers.tick(Math.min(50, left));
    await settle();
  }
}

/** A client of a scripted node that is connected. */
export async function scripted(options = {}, script = new Script()) {
  const client = connect({ server: 'https://one.test', token: () => tokenFor(3600), WebSocket: script.WebSocket, ...options });
  await settle();
  return { client, script };
}
