// The panel that explains the user's presence, now or at a past moment.

import type { Client, ExplainedSource, Explanation } from '@rollcall/sdk';
import { words } from '@rollcall/sdk/elements';
import { whenConnected } from './connection.js';
import type { Contact } from './directory.js';
import { $, capital, h, moment, signOf, write } from './dom.js';
import { Timeline } from './timeline.js';

const PAUSE = 150; // ms between requests, so that holding down a key stays below the node's rate limit

export class ExplainPanel {
  #dialog = $<HTMLDialogElement>('why');
  #viewer = $<HTMLSelectElement>('why-viewer');
  #typed = $<HTMLInputElement>('why-at');
  #timeline = new Timeline((at) => this.#pick(at));
  #at?: Date | string; // the moment to explain; undefined means now
  #due = false;
  #asking = false;

  constructor(private readonly client: Client, me: Contact, private readonly contacts: Contact[]) {
    const follow = () => this.#at || this.#ask();
    client.watch(me.user, follow);
    whenConnected(client, follow);
    this.#viewer.onchange = () => this.#ask();
    this.#typed.onchange = () => this.#pick(this.#typed.value.trim() || undefined);
    $('why-now').onclick = () => this.#pick();
    $('why-open').onclick = () => this.open();
    $('why-close').onclick = () => this.#dialog.close();
  }

  /**
   * Opens the panel. Sample contacts are too many to list as viewers, so one is listed only if it is passed as
   * `viewer`.
   */
  open(viewer?: Contact): void {
    const viewers = this.contacts.filter(({ login, user }) => login || user === viewer?.user);
    this.#viewer.replaceChildren(new Option('Choose a person', ''), ...viewers.map(({ name, user }) => new Option(name, user)));
    this.#viewer.value = viewer?.user ?? '';
    this.#tell('Asking the node…');
    if ($('you').matches(':popover-open')) $('you-open').focus(); // the popover is about to close, so focus could not return into it
    this.#dialog.showModal();
    this.#pick();
  }

  #pick(at?: Date | string): void {
    this.#at = at;
    if (typeof at !== 'string') this.#typed.value = '';
    $('why-now').ariaPressed = String(!at);
    void this.#ask();
  }

  // Sends one request at a time, and drops the answer if the question has changed in the meantime.
  async #ask(): Promise<void> {
    this.#due = true;
    if (this.#asking) return;
    this.#asking = true;
    while (this.#due && this.#dialog.open) {
      this.#due = false;
      const [at, viewer] = [this.#at, this.#viewer.value];
      const answer = await this.client.api.explain({ at, viewer }).catch((err: Error) => err);
      if (at === this.#at && viewer === this.#viewer.value) {
        if (answer instanceof Error) this.#tell(`No explanation: ${answer.message.replace(/^at: /, '')}`);
        else this.#paint(answer, !!at);
      }
      await new Promise((resolve) => setTimeout(resolve, PAUSE));
    }
    this.#asking = false;
  }

  #tell(text: string): void {
    write($('why-summary'), text);
    write($('why-moment'), '');
    $('why-sign').replaceChildren();
    $('why-facts').hidden = true;
  }

  #paint(explanation: Explanation, past: boolean): void {
    const { summary, at, presence, sources, next, viewer, node, stale, warnings } = explanation;
    write($('why-summary'), summary);
    write($('why-moment'), `${past ? 'At' : 'Now,'} ${moment(at)} · from node ${node}`);
    $('why-sign').replaceChildren(signOf(viewer?.presence ?? presence));
    write($('why-warnings'), [...(stale ? ['This may be out of date.'] : []), ...warnings].join('\n'));
    $('why-no-source').hidden = sources.length > 0;
    $('why-sources').replaceChildren(...sources.map((source) => sourceRow({ ...source, name: this.#withNames(source.name) })));
    const noChange = past ? 'None since then.' : 'None is due by itself.';
    $('why-next').replaceChildren(...(next ? [signOf(next), ` ${words(next)} at ${moment(next.at)}: ${this.#withNames(next.cause)}.`] : [noChange]));
    $('why-view').replaceChildren(...(viewer ? [signOf(viewer.presence), ` ${viewer.reason}`] : []));
    $('why-facts').hidden = false;
    for (const entry of explanation.history.entries) entry.cause = this.#withNames(entry.cause);
    this.#timeline.show(explanation, past);
  }

  // Replaces ids with names, since the node knows people and devices only by id.
  #withNames(text: string): string {
    return text.replaceAll(`browser ${this.client.state.endpoint}`, 'this browser')
      .replace(/\S*8:orgid:[\da-f-]{36}/g, (id) => this.contacts.find(({ user }) => user === id)?.name ?? id);
  }
}

function sourceRow({ name, said, saidAt, until, lastActive, node, outcome, reason }: ExplainedSource): HTMLElement {
  const times = [`Said at ${moment(saidAt)}`, until && `until ${moment(until)}`, lastActive && `last used ${moment(lastActive)}`, node && `through ${node}`];
  return h('li', { 'data-outcome': outcome },
    h('span', { class: 'outcome' }, capital(outcome)),
    h('p', {}, h('bdi', { class: 'label' }, capital(name)), ': ', h('bdi', {}, said)),
    h('p', {}, capital(reason)),
    h('p', { class: 'muted small' }, times.filter(Boolean).join(' · ')));
}
