// The servers of the comparison, and the same changes for each of them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Application } from '../application';
import { freePorts, Node } from '../node';
import { samples, type Sample } from '../samples';

const RATE = 20; // changes a second
const STRIDE = 211; // a prime: one change after the other comes to every contact
const states = [
  { availability: 'Available', activity: 'Available' }, { availability: 'Busy', activity: 'InACall' }, { availability: 'Away', activity: 'Away' },
];

export interface Server {
  url: string;
  publish(user: string, state: object): Promise<void>;
  /** Adds people to the directory, if the server has one. */
  import?(people: Sample[]): Promise<void>;
  stop(): Promise<void>;
}

/** Serves the bundles of a folder: /name is a page that runs name.page.js. */
export async function startSite(folder: string): Promise<string> {
  const site = createServer(async ({ url }, answer) => {
    const name = path.basename(new URL(url!, 'http://site').pathname);
    if (name.endsWith('.js')) answer.setHeader('Content-Type', 'text/javascript').end(await readFile(path.join(folder, name)));
    else answer.setHeader('Content-Type', 'text/html').end(`<!doctype html><meta charset="utf-8"><body><script type="module" src="${name}.page.js"></script>`);
  }).listen(0, '127.0.0.1').unref();
  await once(site, 'listening');
  return `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
}

export async function startNode(origin: string): Promise<Server> {
  const node = await Node.start(undefined, '--origin', origin);
  const application = new Application(node.url);
  return { url: node.url, publish: (user, state) => application.publish(user, state), import: (people) => node.import(people), stop: () => node.stop() };
}

export async function startCentrifugo(origin: string): Promise<Server> {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const channel = { ALLOW_SUBSCRIBE_FOR_CLIENT: true, ALLOW_SUBSCRIBE_FOR_ANONYMOUS: true, HISTORY_SIZE: 1, HISTORY_TTL: '4h', FORCE_RECOVERY: true, FORCE_RECOVERY_MODE: 'cache' };
  const settings = {
    HTTP_SERVER_ADDRESS: '127.0.0.1', HTTP_SERVER_PORT: port, HTTP_API_KEY: 'bench', USAGE_STATS_DISABLED: true, LOG_LEVEL: 'error',
    CLIENT_ALLOWED_ORIGINS: origin, CLIENT_ALLOW_ANONYMOUS_CONNECT_WITHOUT_TOKEN: true, CLIENT_CHANNEL_LIMIT: 1000,
    ...Object.fromEntries(Object.entries(channel).map(([name, value]) => [`CHANNEL_WITHOUT_NAMESPACE_${name}`, value])),
  };
  const env = Object.fromEntries(Object.entries(settings).map(([name, value]) => [`CENTRIFUGO_${name}`, String(value)]));
  const child = spawn(process.env.CENTRIFUGO ?? 'centrifugo', [], { env, stdio: 'inherit' });
  const ended = once(child, 'exit');
  while (child.exitCode === null && !(await fetch(url).catch(() => undefined))) await pause(100);
  return {
    url,
    async publish(user, state) {
      const data = { user: `8:orgid:${user}`, version: `A${String(Date.now()).padStart(20, '0')}`, ...state, device: 'App' };
      const answer = await fetch(`${url}/api/publish`, { method: 'POST', headers: { 'X-API-Key': 'bench' }, body: JSON.stringify({ channel: user, data }) });
      const { error } = await answer.json();
      if (error) throw new Error(`Centrifugo: ${error.message}`);
    },
    async stop() {
      child.kill();
      await ended;
    },
  };
}

/** Sample contacts whose states change. */
export class Crowd {
  #people: { id: string; state: number }[];
  #turn = 0;

  constructor(private readonly server: Server, count: number) {
    this.#people = samples(count).map(({ id }, i) => ({ id, state: i % states.length }));
  }

  get busy(): number {
    return this.#people.filter(({ state }) => states[state].availability === 'Busy').length;
  }

  /** Publishes the states of people. */
  async arrive(people = this.#people): Promise<void> {
    const queue = people.values();
    await Promise.all(Array.from({ length: 16 }, async () => {
      for (const { id, state } of queue) await this.server.publish(id, states[state]);
    }));
  }

  /** Changes states for so long. No change waits for the answer to the one before, so the rate holds on a slow machine. */
  async change(seconds: number): Promise<void> {
    const began = performance.now();
    const answers: Promise<Error | void>[] = [];
    for (let i = 1; i <= seconds * RATE; i++) {
      const person = this.#people[(this.#turn++ * STRIDE) % this.#people.length];
      person.state = (person.state + 1) % states.length;
      answers.push(this.server.publish(person.id, states[person.state]).catch((err: Error) => err));
      await pause(Math.max(0, began + (i * 1000) / RATE - performance.now()));
    }
    for (const err of await Promise.all(answers)) if (err) throw err;
  }

  /** Ends some calls. A third of all is busy at most other times, so only this count tells a tab that has kept up. */
  async hangUp(): Promise<void> {
    const some = this.#people.slice(0, 150);
    for (const person of some) person.state = 0;
    await this.arrive(some);
  }
}
