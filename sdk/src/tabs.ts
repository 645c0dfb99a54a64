// A user's tabs in one browser share a connection. Each tab waits for the hub's Web Lock, and the holder, called the
// leader, runs the hub. The browser passes the lock to the next tab as soon as the leader is closed, crashes or goes to
// sleep. Tabs and hub talk over a BroadcastChannel. Each tab also holds a lock of its own, whose release shows the hub
// that the tab is gone.
//
// A leader that cannot serve is replaced: another tab steals the lock when the leader does not acknowledge a command,
// or when the leader has no valid token and that tab has one. Followers ping, so that they notice a blocked leader even when
// idle.
//
// Only tabs of the same group share a hub. All groups of a user use one channel, but react only to each other's
// sign-out.

import { markEnded, type Sharing } from './endpoint.js';
import type { Command, Hub, News } from './hub.js';

const PATIENCE = 3_000; // ms in which the leader must acknowledge a command
const PING_EVERY = 2_000;

type Content = Command | News | { tell: 'ack'; tab: string };
type Message = Content & { group: string; from: string; at: number };

export class Tabs {
  readonly #tab = Math.random().toString(36).slice(2);
  #shared?: Sharing;
  #name?: string; // the name of this tab's group
  #make: (tell: (news: News) => void) => Hub;
  #hear: (news: News) => void;
  #channel?: BroadcastChannel;
  #hub?: Hub;
  #out = new AbortController(); // cancels the request for the hub's lock
  #giveBack: () => void = () => {}; // releases the hub's lock
  #close: () => void = () => {}; // releases this tab's own lock
  #closed = false;
  #asleep = false;
  #overdue?: ReturnType<typeof setTimeout>;
  #pings?: ReturnType<typeof setInterval>;
  #leader?: string;

  /** If `shared` is undefined, this tab runs a hub of its own. */
  constructor(shared: Sharing | undefined, make: (tell: (news: News) => void) => Hub, hear: (news: News) => void) {
    this.#shared = shared;
    this.#name = shared?.group;
    this.#make = make;
    this.#hear = hear;
    if (!shared) queueMicrotask(() => this.#lead());
    else void this.#hold(shared);
  }

  get leads(): boolean {
    return !!this.#hub;
  }

  send(command: Command extends infer C ? (C extends Command ? Omit<C, 'tab'> : never) : never): void {
    const whole = { ...command, tab: this.#tab };
    if (this.#hub) return this.#hub.take(whole);
    this.#post(whole);
    if (this.#channel) this.#overdue ??= setTimeout(() => this.#takeOver(), PATIENCE);
  }

  /** Tells the person's other groups to sign out, and records it for tabs that miss the message. */
  signOut(): void {
    markEnded(this.#shared);
    this.#post({ tell: 'signOut' });
  }

  /** Called when the leader has no valid token. A follower takes over if `token` succeeds. */
  offer(token: () => Promise<unknown>): void {
    if (!this.#hub) token().then(() => this.#takeOver(), () => {});
  }

  /**
   * Called before this tab is frozen. Another tab takes over the hub; if there is none, the node is told that the
   * device sleeps.
   */
  sleep(): void {
    this.#asleep = true;
    if (this.#hub && !(this.#name && this.#hub.othersAwake(this.#tab))) this.send({ do: 'awake', awake: false });
    else if (this.#hub) this.#step();
    else {
      this.send({ do: 'awake', awake: false });
      this.#out.abort();
      this.#endWait();
    }
  }

  wake(): void {
    this.#asleep = false;
    if (this.#name && !this.#hub) {
      this.#queue();
      this.#leader = undefined;
      this.#hear({ tell: 'start' }); // the hub may have changed meanwhile
    }
    this.send({ do: 'awake', awake: true });
    this.send({ do: 'check' });
  }

  /** `navigates` says that the browser leaves the page. */
  close(navigates = false): void {
    this.#closed = true;
    clearInterval(this.#pings);
    this.#step(navigates);
    this.#out.abort();
    this.#endWait();
    this.#close();
    this.#channel?.close();
    this.#channel = undefined;
  }

  async #hold({ person, group }: Sharing): Promise<void> {
    const channel = new BroadcastChannel(person);
    this.#channel = channel;
    channel.onmessage = ({ data }) => this.#receive(JSON.parse(data as string) as Message);
    await new Promise<void>((held) => {
      void navigator.locks.request(`${group}:${this.#tab}`, () => new Promise<void>((close) => {
        this.#close = close;
        if (this.#closed) close();
        held();
      })).catch(() => {}); // WebKit rejects when the page is left
    });
    if (this.#closed) return;
    this.#pings = setInterval(() => this.#asleep || this.send({ do: 'ping' }), PING_EVERY);
    this.#started(); // another tab may already run a hub
    if (!this.#asleep) this.#queue();
  }

  #receive(message: Message): void {
    const { from, group, at } = message;
    const overdue = Date.now() - at > PATIENCE;
    if ('tell' in message) {
      const { tell, tab = this.#tab } = message;
      // A delayed sign-out must not end tabs that have signed in since. Treat it as a start, at which the client checks
      // the stored sign-out time and closes only if that applies to it.
      if (tell === 'signOut' && group !== this.#name) this.#hear({ tell: overdue ? 'start' : tell });
      if (tell === 'signOut' || group !== this.#name || tab !== this.#tab) return;
      if (tell === 'ack' || tell === 'start') {
        const changed = tell === 'start' || from !== (this.#leader ?? from); // a paused tab can miss a start
        this.#leader = from;
        this.#endWait();
        if (changed) this.#started();
      } else if (from === this.#leader) this.#hear(message); // ignore a replaced leader, which reports the loss of its connection
    } else if (this.#hub && group === this.#name) {
      // The sender of an overdue command has taken over. Running the command again could undo a later one.
      if (overdue) return this.#resign();
      this.#post({ tell: 'ack', tab: message.tab });
      this.#meet(message.tab);
      this.#hub.take(message);
    }
  }

  #post(content: Content): void {
    this.#channel?.postMessage(JSON.stringify({ ...content, group: this.#name, from: this.#tab, at: Date.now() }));
  }

  #endWait(): void {
    clearTimeout(this.#overdue);
    this.#overdue = undefined;
  }

  // Waits for a new tab's lock, which is released when that tab is gone.
  #meet(tab: string): void {
    const hub = this.#hub!;
    if (!hub.knows(tab)) void navigator.locks.request(`${this.#name}:${tab}`, () => hub.gone(tab)).catch(() => {});
  }

  #queue(steal = false): void {
    this.#out.abort();
    const { signal } = (this.#out = new AbortController());
    navigator.locks.request(`${this.#name}:hub`, steal ? { steal } : { signal }, () => new Promise<void>((giveBack) => {
      if (signal.aborted) return giveBack();
      this.#giveBack = giveBack;
      this.#lead();
    })).catch(() => !signal.aborted && this.#hub && this.#resign()); // the lock was stolen
  }

  #takeOver(): void {
    this.#endWait();
    if (!this.#hub && !this.#asleep && !this.#closed) this.#queue(true);
  }

  #resign(): void {
    this.#step();
    if (!this.#asleep) this.wake();
  }

  #lead(): void {
    if (this.#closed) return;
    this.#endWait();
    const tell = (news: News) => {
      if (news.tab !== this.#tab) this.#post(news);
      if (!news.tab || news.tab === this.#tab) this.#hear(news);
    };
    this.#leader = this.#tab;
    this.#hub = this.#make(tell);
    this.#post({ tell: 'start' });
    this.#started();
  }

  // A new hub takes every tab for awake.
  #started(): void {
    this.#hear({ tell: 'start' });
    if (!this.#asleep) return;
    this.send({ do: 'awake', awake: false });
    this.#endWait();
  }

  #step(navigates = false): void {
    this.#hub?.stop(navigates);
    this.#hub = undefined;
    this.#giveBack();
  }
}
