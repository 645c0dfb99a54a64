// The call and the calendar entries that this page has published for its user. The node shows only what follows from them,
// so the page remembers, for all tabs of the user, until each ends. No DOM.

import type { Source } from '@rollcall/sdk';

const call = { source: 'call', key: 'page-call' } as const;
const calls = { call: { parties: 2 }, conference: { parties: 5 }, presenting: { parties: 5, presenting: true } };
const entries = ['meeting', 'focus', 'outOfOffice'] as const;

export type Kind = keyof typeof calls | (typeof entries)[number];
type Running = Partial<Record<Kind, { start: number; until: number }>>;

const isCall = (kind: string): kind is keyof typeof calls => kind in calls;

export class Sources {
  #last: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly key: string,
    private readonly store: Pick<Storage, 'getItem' | 'setItem'>,
    private readonly publish: (source: Source) => Promise<unknown>,
  ) {}

  /** What is on now. The store is shared with whatever else this address has served: what is not ours counts as nothing. */
  running(now: number): Running {
    try {
      return Object.fromEntries(Object.entries(JSON.parse(this.store.getItem(this.key) ?? '{}') as Running).filter(([, span]) => span?.until > now));
    } catch {
      return {};
    }
  }

  /** Begins a call or an entry for so many ms, or ends it. A call ends the one before. */
  toggle(kind: Kind, ms: number, now: number): Promise<void> {
    return this.#inTurn(async () => {
      const running = this.running(now);
      const on = !running[kind];
      for (const ended of isCall(kind) ? Object.keys(calls).filter(isCall) : [kind]) delete running[ended];
      if (on) running[kind] = { start: now, until: now + ms };
      if (isCall(kind)) await this.publish(on ? { ...call, ...calls[kind], duration: `PT${ms / 1000}S` } : { ...call, clear: true });
      else await this.publish(calendar(running));
      return running;
    });
  }

  /** Ends the call and empties the calendar, whoever filled it. */
  clear(): Promise<void> {
    return this.#inTurn(async () => {
      await this.publish({ ...call, clear: true });
      await this.publish(calendar({}));
      return {};
    });
  }

  // One change begins when the one before has been answered: begun sooner, it would publish anew what that one ends.
  #inTurn(change: () => Promise<Running>): Promise<void> {
    const done = this.#last.then(change).then((running) => this.store.setItem(this.key, JSON.stringify(running)));
    this.#last = done.catch(() => {});
    return done;
  }
}

// A calendar always travels whole.
function calendar(running: Running): Source {
  const list = entries.flatMap((kind) => {
    const span = running[kind];
    return span ? { kind, start: new Date(span.start).toISOString(), end: new Date(span.until).toISOString() } : [];
  });
  return list.length ? { source: 'calendar', entries: list } : { source: 'calendar', clear: true };
}
