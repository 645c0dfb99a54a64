// The program under test: bin/node on a free port, with a data directory of its own.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { freePorts } from '../ports.mjs';
import { rollcall } from '../programs.mjs';
import { until } from '../until.mjs';

const START_TIME = 30_000;

export class Node {
  #child;
  #output = '';

  constructor(url, data, child) {
    this.url = url;
    this.data = data;
    this.#child = child;
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (this.#output += text));
  }

  /** Flags are those of `node serve`. */
  static async start(...flags) {
    const [port, admin] = await freePorts(2);
    const data = await mkdtemp(path.join(tmpdir(), 'rollcall-graph-'));
    const args = ['--listen', `127.0.0.1:${port}`, '--admin-listen', `127.0.0.1:${admin}`, '--data', path.join(data, 'store'), ...flags];
    const child = spawn(rollcall, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    const node = new Node(`http://127.0.0.1:${port}`, data, child);
    const failed = once(child, 'exit').then(() => Promise.reject(new Error(`the node ended:\n${node.#output}`)));
    failed.catch(() => {}); // the end that stop asks for
    try {
      await Promise.race([node.#ready(), failed]);
    } catch (err) {
      await node.stop();
      throw err;
    }
    return node;
  }

  async #ready() {
    await until(async () => (await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok, START_TIME).catch(() => {
      throw new Error(`the node is not ready after ${START_TIME} ms:\n${this.#output}`);
    });
  }

  /** A token of development mode. The arguments are those of `node token`: '--user', 'alice' or '--app'. */
  async token(flag, user) {
    const answer = await fetch(`${this.url}/dev/token?${new URLSearchParams(flag === '--app' ? { app: 1 } : { user })}`);
    if (!answer.ok) throw new Error(await answer.text());
    return (await answer.json()).access_token;
  }

  async stop() {
    if (this.#child.exitCode === null && this.#child.signalCode === null) {
      const ended = once(this.#child, 'exit');
      this.#child.kill('SIGTERM');
      const stuck = setTimeout(() => this.#child.kill('SIGKILL'), 10_000);
      await ended;
      clearTimeout(stuck);
    }
    await rm(this.data, { recursive: true, force: true });
  }
}
