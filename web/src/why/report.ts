// The client's part of a bug report. It is built from the client's events, which never contain a token, and omits text
// that users wrote. It also works while the node is unreachable.

import { version, type Client, type Presence, type State } from '@rollcall/sdk';

const KEPT = 50; // lines kept in each log

const stamp = (time: number) => new Date(time).toISOString();

function stateLine({ status, resumed, error, retryAt }: State): string {
  const failure = error && `${error.code}: ${error.message}${error.closeCode ? ` (close code ${error.closeCode})` : ''}`;
  return [status, resumed && 'resumed', failure, retryAt && `next try ${stamp(retryAt)}`].filter(Boolean).join(', ');
}

function presenceLine({ user, availability, activity, version }: Presence): string {
  return `${user} ${availability}/${activity} ${version}`;
}

/** The most recent events of one kind. They are formatted only when a report is made. */
class Recent<T> {
  #events: { at: number; event: T }[] = [];

  constructor(private readonly line: (event: T) => string) {}

  add(event: T): void {
    if (this.#events.push({ at: Date.now(), event }) > KEPT) this.#events.shift();
  }

  get lines(): string[] {
    return this.#events.map(({ at, event }) => `${stamp(at)} ${this.line(event)}`);
  }
}

/**
 * Returns the node's current view as report lines. The node's clock reading is accurate only to within the round trip.
 */
export async function askNode({ api }: Client): Promise<string[]> {
  const began = Date.now();
  const { now, node, presence, summary, warnings } = await api.explain({ timeZone: 'UTC' });
  const half = Math.ceil((Date.now() - began) / 2);
  const ahead = began + half - Date.parse(now);
  const clock = `Clock: this browser is ${Math.abs(ahead)} ms ${ahead < 0 ? 'behind' : 'ahead of'} the node (±${half} ms)`;
  return [clock, `Node ${node} has: ${presenceLine(presence)}`, summary, ...warnings];
}

/** Records the client's events from the start of the page. */
export class Recorder {
  #events = new Recent<string>(String);
  #received = new Recent(presenceLine);

  constructor(private readonly client: Client) {
    let last = '';
    client.on('state', (state) => {
      if (stateLine(state) !== last) this.note((last = stateLine(state)));
    });
    client.on('error', ({ code, message }) => this.note(`error ${code}: ${message}`));
    client.on('presence', (presence) => this.#received.add(presence), { quiet: true });
    for (const event of ['online', 'offline']) addEventListener(event, () => this.note(`browser ${event}`));
    for (const event of ['freeze', 'resume']) document.addEventListener(event, () => this.note(`tab ${event}`));
  }

  note(event: string): void {
    this.#events.add(event);
  }

  /** Returns the report. It is in English in every language of the page, like the node's log. */
  report(ofNode: string[]): string {
    const { state } = this.client;
    const sections = {
      Browser: [
        `${navigator.userAgent}, SDK ${version}`,
        `Time zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}, ${navigator.onLine ? 'online' : 'offline'}, page opened ${stamp(performance.timeOrigin)}`,
      ],
      Connection: [
        `${location.origin}${location.pathname}: ${stateLine(state)}`,
        ...(state.user ? [`User ${state.tenant}/${state.user}`, `Endpoint ${state.endpoint}`] : []),
      ],
      Node: ofNode,
      'Last events and publishes': this.#events.lines,
      'Last presences received': this.#received.lines,
      'What this browser shows': [...displayed].flatMap((list) => list()).flatMap((presence) => (presence ? presenceLine(presence) : [])),
    };
    const body = Object.entries(sections).map(([title, lines]) => [title, ...lines].join('\n  '));
    return `Rollcall bug report, ${stamp(Date.now())} (all times are UTC)\n\n${body.join('\n\n')}\n`;
  }
}

/** Each list on the page adds a function that returns the presences it draws. */
export const displayed = new Set<() => (Presence | undefined)[]>();
