// The tabs of one person in one browser share a connection. Each tab waits for the lock of the hub; its holder runs the hub,
// and the browser gives it to the next tab at once when that one is closed, crashes or goes to sleep. What tabs say to the hub
// and back goes over a BroadcastChannel. Each tab holds a lock of its own, by which the hub sees it go.

import type { Command, Hub, News } from './hub.js';

export class Tabs {
  readonly #tab = Math.random().toString(36).slice(2);
  #name: string | undefined;
  #make: (tell: (news: News) => void) => Hub;
  #hear: (news: News) => void;
  #channel?: BroadcastChannel;
  #hub?: Hub;
  #out = new AbortController(); // takes back the wait for the hub's lock
  #giveBack: () => void = () => {}; // the hub's lock
  #close: () => void = () => {}; // this tab's own lock
  #closed = false;

  /** Without a name nothing is shared: the hub is this tab's own. */
  constructor(name: string | undefined, make: (tell: (news: News) => void) => Hub, hear: (news: News) => void) {
    this.#name = name;
    this.#make = make;
    this.#hear = hear;
    if (!name) queueMicrotask(() => this.#lead());
    else void this.#hold(name);
  }

  send(command: Command extends infer C ? (C extends Command ? Omit<C, 'tab'> : never) : never): void {
    const whole = { ...command, tab: this.#tab } as Command;
    if (this.#hub) this.#hub.take(whole);
    else this.#channel?.postMessage(JSON.stringify(whole));
  }

  /** This tab is about to be frozen: another one goes on. Where there is none the node is told. */
  sleep(): void {
    if (this.#hub && !(this.#name && this.#hub.othersAwake(this.#tab))) this.send({ do: 'awake', awake: false });
    else if (this.#hub) this.#step();
    else {
      this.send({ do: 'awake', awake: false });
      this.#out.abort();
    }
  }

  wake(): void {
    if (this.#name && !this.#hub) {
      this.#queue();
      this.#hear({ tell: 'start' }); // the hub may have changed meanwhile
    }
    this.send({ do: 'awake', awake: true });
    this.send({ do: 'check' });
  }

  close(): void {
    this.#closed = true;
    this.#step();
    this.#out.abort();
    this.#close();
    this.#channel?.close();
  }

  async #hold(name: string): Promise<void> {
    const channel = new BroadcastChannel(name);
    this.#channel = channel;
    channel.onmessage = ({ data }) => {
      const message = JSON.parse(data as string) as Command | News;
      if ('tell' in message) {
        if (!message.tab || message.tab === this.#tab) this.#hear(message);
      } else if (this.#hub) {
        this.#meet(message.tab);
        this.#hub.take(message);
      }
    };
    await new Promise<void>((held) => {
      void navigator.locks.request(`${name}:${this.#tab}`, () => new Promise<void>((close) => {
        this.#close = close;
        if (this.#closed) close();
        held();
      }));
    });
    if (this.#closed) return;
    this.#hear({ tell: 'start' }); // there may be a hub
    this.#queue();
  }

  // Its lock is free when the tab has gone.
  #meet(tab: string): void {
    const hub = this.#hub!;
    if (!hub.knows(tab)) void navigator.locks.request(`${this.#name}:${tab}`, () => hub.gone(tab));
  }

  #queue(): void {
    this.#out.abort();
    this.#out = new AbortController();
    const wait = { signal: this.#out.signal };
    navigator.locks.request(`${this.#name}:hub`, wait, () => new Promise<void>((giveBack) => {
      this.#giveBack = giveBack;
      this.#lead();
    })).catch(() => {}); // taken back
  }

  #lead(): void {
    if (this.#closed) return;
    const tell = (news: News) => {
      if (news.tab !== this.#tab) this.#channel?.postMessage(JSON.stringify(news));
      if (!news.tab || news.tab === this.#tab) this.#hear(news);
    };
    this.#hub = this.#make(tell);
    tell({ tell: 'start' });
  }

  #step(): void {
    this.#hub?.stop();
    this.#hub = undefined;
    this.#giveBack();
  }
}
