// The client's part of a bug report. It is built from the client's events, which never contain a token, and omits text
// that users wrote. It also works while the node is unreachable.

import { version, type Client, type Presence, type State } from '@rollcall/sdk';
import type { Contact } from './directory.js';
import { $, h, write } from './dom.js';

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
async function askNode({ api }: Client): Promise<string[]> {
  const began = Date.now();
  const { now, node, presence, summary, warnings } = await api.explain({ timeZone: 'UTC' });
  const half = Math.ceil((Date.now() - began) / 2);
  const ahead = began + half - Date.parse(now);
  const clock = `Clock: this browser is ${Math.abs(ahead)} ms ${ahead < 0 ? 'behind' : 'ahead of'} the node (±${half} ms)`;
  return [clock, `Node ${node} has: ${presenceLine(presence)}`, summary, ...warnings];
}

export class BugReport {
  #dialog = $<HTMLDialogElement>('report');
  #text = $<HTMLTextAreaElement>('report-text');
  #events = new Recent<string>(String);
  #received = new Recent(presenceLine);
  #opened = 0;

  constructor(private readonly client: Client, private readonly people: Contact[]) {
    let last = '';
    client.on('state', (state) => {
      if (stateLine(state) !== last) this.note((last = stateLine(state)));
    });
    client.on('error', ({ code, message }) => this.note(`error ${code}: ${message}`));
    client.on('presence', (presence) => this.#received.add(presence));
    for (const event of ['online', 'offline']) addEventListener(event, () => this.note(`browser ${event}`));
    for (const event of ['freeze', 'resume']) document.addEventListener(event, () => this.note(`tab ${event}`));
    $('report-open').onclick = () => this.#open();
    $('report-close').onclick = () => this.#dialog.close();
    $('report-copy').onclick = () => this.#copy();
    $('report-save').onclick = () => this.#save();
  }

  note(event: string): void {
    this.#events.add(event);
  }

  async #open(): Promise<void> {
    const opened = ++this.#opened;
    this.#write(['No answer yet']);
    write($('report-done'), '');
    this.#dialog.showModal();
    const answer = await askNode(this.client).catch((err: Error) => [`No answer: ${err.message}`]);
    if (opened === this.#opened) this.#write(answer);
  }

  #write(ofNode: string[]): void {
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
      'What this browser shows': this.people.map(({ user }) => {
        const presence = this.client.get(user);
        return presence ? presenceLine(presence) : `${user} nothing received`;
      }),
    };
    const body = Object.entries(sections).map(([title, lines]) => [title, ...lines].join('\n  '));
    this.#text.value = `Rollcall bug report, ${stamp(Date.now())} (all times are UTC)\n\n${body.join('\n\n')}\n`;
    this.#text.setSelectionRange(0, 0);
  }

  // Copies the report. The Clipboard API is not available on plain http pages.
  async #copy(): Promise<void> {
    try {
      await navigator.clipboard.writeText(this.#text.value);
      write($('report-done'), 'Copied.');
    } catch {
      this.#text.select();
      write($('report-done'), 'This browser does not let the page copy. The text is selected: copy it yourself.');
    }
  }

  #save(): void {
    const href = URL.createObjectURL(new Blob([this.#text.value], { type: 'text/plain' }));
    h('a', { href, download: 'rollcall-report.txt' }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000); // the browser may ask where to save it first
  }
}
