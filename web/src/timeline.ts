// The user's presence history: a strip with a slider, and a list of causes, newest first. Either can be used to pick a
// moment.

import type { Explanation, Transition } from '@rollcall/sdk';
import { words } from '@rollcall/sdk/elements';
import { $, capital, h, moment, signOf, write } from './dom.js';

const MARGIN = 5_000; // ms of margin, because the start of the history advances while a request is in flight
const units: Record<string, number> = { D: 86_400_000, H: 3_600_000, M: 60_000, S: 1000 };

/** Converts an ISO 8601 duration, in the form that a node sends, to ms. */
function lengthOf(duration: string): number {
  return [...duration.matchAll(/([\d.]+)([DHMS])/g)].reduce((sum, [, count, unit]) => sum + Number(count) * units[unit!]!, 0);
}

export class Timeline {
  #slider = $<HTMLInputElement>('why-slider');
  #list = $('why-entries');
  #listed = '';
  #ahead = 0; // ms that the node's clock is ahead of this one
  #retention = 0;
  #from = 0;
  #to = 0;

  /** `picked` is called with the chosen moment, or with undefined for now. */
  constructor(private readonly picked: (at?: Date) => void) {
    this.#slider.oninput = () => {
      const share = this.#slider.valueAsNumber;
      if (share < 1) this.#pick(this.#from + share * (this.#to - this.#from));
      else picked();
    };
    // Arrow keys fire click events too. A change event would miss a click on the entry that is already selected.
    this.#list.onclick = ({ target }) => {
      if (target instanceof HTMLInputElement) this.#pick(Date.parse(target.value));
    };
  }

  show({ now, at, history: { retention, entries } }: Explanation, past: boolean): void {
    const time = Date.parse(at);
    this.#ahead = Date.parse(now) - Date.now();
    this.#retention = lengthOf(retention);
    $('why-timeline').hidden = !entries.length;
    write($('why-none'), entries.length ? '' : this.#retention ? 'Nothing has happened yet.' : 'Your organisation keeps no history.');
    if (!entries.length) return;
    // Keep the scale fixed while the user browses the past.
    this.#to = Math.max(past ? this.#to : 0, time, Date.parse(entries.at(-1)!.at));
    this.#from = Math.max(Date.parse(entries[0]!.at), this.#to - this.#retention);
    this.#slider.valueAsNumber = past ? this.#share(time) : 1;
    this.#slider.ariaValueText = past ? moment(time) : 'Now';
    write($('why-from'), moment(this.#from));
    write($('why-to'), moment(this.#to));
    $('why-strip').replaceChildren(...entries.map((entry, i) => this.#segment(entry, entries[i + 1])));
    this.#fill(entries, past ? time : -Infinity);
  }

  #pick(time: number): void {
    this.picked(new Date(Math.max(time, Date.now() + this.#ahead - this.#retention + MARGIN)));
  }

  #share(time: number): number {
    return Math.max(0, time - this.#from) / Math.max(1, this.#to - this.#from);
  }

  #segment({ at, availability }: Transition, next?: Transition): HTMLElement {
    const segment = h('span', { 'data-availability': next?.gap ? 'PresenceUnknown' : availability });
    segment.style.flexGrow = String((next ? this.#share(Date.parse(next.at)) : 1) - this.#share(Date.parse(at)));
    return segment;
  }

  // Selects the entry in effect at `time`. Among entries of the same millisecond it keeps the user's selection, or
  // arrow keys could not move past them.
  #fill(entries: Transition[], time: number): void {
    const focused = this.#list.contains(document.activeElement);
    const listed = JSON.stringify(entries.filter(({ kind }) => kind !== 'start')); // leave out the start entry, whose time changes with each answer
    if (listed !== this.#listed) this.#list.replaceChildren(...entries.map(entryRow).reverse());
    this.#listed = listed;
    const radios = [...this.#list.querySelectorAll('input')];
    const current = radios.find(({ value, checked }) => checked && Date.parse(value) === time) ?? radios.find(({ value }) => Date.parse(value) <= time);
    for (const radio of radios) radio.checked = radio === current;
    if (focused) (current ?? radios[0])!.focus();
    else this.#list.scrollTop = (current?.parentElement!.offsetTop ?? 0) - this.#list.clientHeight / 3;
  }
}

function entryRow(entry: Transition): HTMLElement {
  const { at, cause, gap } = entry;
  return h('label', {},
    h('input', { type: 'radio', name: 'moment', class: 'unseen', value: at }),
    signOf(entry), h('span', {}, words(entry)), h('time', { class: 'muted small', datetime: at }, moment(at)),
    h('span', { class: 'muted small cause' }, capital(cause), gap ? ' (changes before this are missing)' : ''));
}
