// Tracks the call and the calendar entries that this page has published. The node returns only the resulting presence,
// so the page stores them itself, for all tabs of the user, until each ends. No DOM.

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

  /**
   * Returns the call and entries in progress. Other pages on this origin may use the same storage, so invalid data is
   * ignored.
   */
  running(now: number): Running {
    try {
      return Object.fromEntries(Object.entries(JSON.parse(this.store.getItem(this.key) ?? '{}') as Running).filter(([, span]) => span?.until > now));
    } catch {
      return {};
    }
  }

  /** Starts a call or an entry that lasts `ms`, or ends it if it is running. A new call ends the previous one. */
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

  // Runs changes one after another. An overlapping change could publish again an entry that the previous change ends.
  #inTurn(change: () => Promise<Running>): Promise<void> {
    const done = this.#last.then(change).then((running) => this.store.setItem(this.key, JSON.stringify(running)));
    this.#last = done.catch(() => {});
    return done;
  }
}

// Builds the whole calendar, since each publish replaces all entries.
function calendar(running: Running): Source {
  const list = entries.flatMap((kind) => {
    const span = running[kind];
    return span ? { kind, start: new Date(span.start).toISOString(), end: new Date(span.until).toISOString() } : [];
  });
  return list.length ? { source: 'calendar', entries: list } : { source: 'calendar', clear: true };
}
