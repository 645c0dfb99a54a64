// The program under test: bin/node on a free port with a data directory of its own.
import { ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from './ports.mjs';
import { rollcall } from './programs.ts';
import type { Sample } from './samples';
import { until } from './until.mjs';

export { freePorts };

const START_TIME = 30_000;

export class Node {
  starts = 0;
  private child?: ChildProcess;
  private output = '';

  private constructor(readonly url: string, private readonly args: string[], private readonly directory: string) {}

  static async start(program = rollcall, ...flags: string[]): Promise<Node> {
    const [port, admin] = await freePorts(2);
    const directory = await mkdtemp(path.join(tmpdir(), 'rollcall-e2e-'));
    const data = path.join(directory, 'store'); // the node writes its development key beside it
    const args = ['--listen', `127.0.0.1:${port}`, '--admin-listen', `127.0.0.1:${admin}`, '--data', data, ...flags];
    const node = new Node(`http://127.0.0.1:${port}`, args, directory);
    await node.run(program).catch(async (err) => {
      await node.stop();
      throw err;
    });
    return node;
  }

  /** Starts a program, the one under test, on the node's address and data and waits until it is ready. */
  async run(program = rollcall): Promise<void> {
    const child = spawn(program, this.args, { stdio: ['ignore', 'pipe', 'pipe'] });
    this.child = child;
    this.starts++;
    child.stdout!.on('data', (text) => (this.output += text));
    child.stderr!.on('data', (text) => (this.output += text));
    const failed = once(child, 'exit').then(() => Promise.reject(new Error(`the node ended:\n${this.output}`)));
    await Promise.race([this.ready(), failed]);
    failed.catch(() => {}); // an end later on is asked for by kill and stop
  }

  private async ready(): Promise<void> {
    await until(async () => (await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok, START_TIME).catch(() => {
      throw new Error(`the node is not ready after ${START_TIME} ms:\n${this.output}`);
    });
  }

  /** The URL of the admin listener. */
  get admin(): string {
    return `http://${this.args[this.args.indexOf('--admin-listen') + 1]}`;
  }

  /** Runs a command of the program against this node, and returns its output. */
  async command(...args: string[]): Promise<string> {
    const env = { ...process.env, ROLLCALL_ADMIN: this.admin };
    return (await promisify(execFile)(rollcall, args, { env })).stdout.trim();
  }

  /** Adds people to the directory of the home tenant. */
  async import(people: Sample[]): Promise<void> {
    const lines = people.map(({ id, name, title }) => [id, name, title].map((cell) => `"${cell.replaceAll('"', '""')}"`).join());
    await this.command('directory', 'import', await this.write('people.csv', ['objectId,displayName,jobTitle', ...lines].join('\n')));
  }

  /** Writes a file that is removed with the node, and returns its path. */
  async write(name: string, text: string): Promise<string> {
    const file = path.join(this.directory, name);
    await writeFile(file, text);
    return file;
  }

  /** Freezes or thaws the process. While it is frozen, its ports stay open and nothing answers. */
  setFrozen(frozen: boolean): void {
    this.child!.kill(frozen ? 'SIGSTOP' : 'SIGCONT');
  }

  /** SIGKILL: nothing is written, nobody is told. */
  async kill(): Promise<void> {
    await this.end('SIGKILL');
  }

  async stop(): Promise<void> {
    await this.end('SIGTERM');
    await rm(this.directory, { recursive: true, force: true });
  }

  private async end(signal: NodeJS.Signals): Promise<void> {
    const child = this.child;
    if (!child || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill(signal);
    const stuck = setTimeout(() => child.kill('SIGKILL'), 10_000);
    await ended;
    clearTimeout(stuck);
  }
}
