import type { Client } from '../client.js';
import { current, watchCurrent } from '../current.js';
import { PresenceElement } from './base.js';
import { h, part, write } from './dom.js';
import { groups, People, type Person } from './people.js';
import { Row, rowStyle } from './row.js';
import { sign } from './sign.js';
import { unknown, type Shown } from './texts.js';

const SPARE = 4; // extra rows rendered above and below the visible ones
const SORT_EVERY = 1000; // ms between sorts, so that rows do not jump around constantly
const AGE_EVERY = 20_000; // ms between updates of the "last seen" texts

const style = `${rowStyle}
:host { display: flex; flex-direction: column; block-size: 24rem; font: inherit; color: inherit; }
.head { display: flex; flex-wrap: wrap; align-items: center; gap: 0.6em 1.2em; padding-block-end: 0.5em; }
.search { flex: 1 1 12em; min-inline-size: 0; font: inherit; color: inherit; background: transparent; border: 1px solid var(--presence-border, #767676); border-radius: 4px; padding: 0.4em 0.6em; }
.counts { display: flex; flex-wrap: wrap; gap: 0.2em 1em; font-size: 0.86em; font-variant-numeric: tabular-nums; color: var(--presence-muted, inherit); }
.count { display: flex; align-items: center; gap: 0.4em; }
.rows { flex: auto; min-block-size: 0; overflow-y: auto; overflow-anchor: none; position: relative; outline-offset: -2px; container-type: inline-size; }
.rows[aria-activedescendant] { outline: none; }
.rows:focus-visible [aria-selected=true] { outline: 2px solid var(--presence-focus, currentColor); outline-offset: -2px; }
.ruler { visibility: hidden; inset-block-start: -100vh; position: absolute; block-size: var(--presence-row, 4.25rem); }
.nobody:empty, .connection:empty { display: none; }
.connection { font-size: 0.86em; font-weight: 600; }
`;

/**
 * `<presence-list>` shows people with their presence, available people first. The app sets `people`. Choosing a person,
 * by click or Enter, fires a `choose` event whose `detail` is that person.
 */
export class PresenceList extends PresenceElement {
  #given: readonly Person[] = [];
  #people = new People([]);
  #shown: Person[] = [];
  #rows = new Map<Person, Row>(); // only rows in or near the viewport are in the DOM
  #selected?: Person;
  #missing = Infinity; // number of people whose presence has not arrived
  #loading = true; // true while #missing is still falling
  #unsorted = true;
  #sortedAt = 0;
  #timer?: ReturnType<typeof setTimeout>;
  #frame = 0;

  #search = h('input', part('search', { type: 'search', autocomplete: 'off' }));
  #counts = groups.map((availability) => h('span', part('count', { hidden: '' }), sign({ availability }), h('span')));
  #ruler = h('div', { class: 'ruler' });
  #content = h('div');
  #list = h('div', { part: 'list', class: 'rows', role: 'listbox', tabindex: '0' }, this.#ruler, this.#content);
  #nobody = h('div', part('nobody', { role: 'status' }));
  #connection = h('div', part('connection', { role: 'status' }));
  #sizes = new ResizeObserver(() => this.#soon());

  constructor() {
    super();
    this.draw(style, h('div', part('head'), this.#search, this.#connection, h('div', part('counts'), ...this.#counts)), this.#nobody, this.#list);
    this.#search.oninput = () => {
      this.#list.scrollTop = 0;
      this.#sortSoon();
    };
    this.#search.onkeydown = (event) => this.#searchKey(event);
    this.#list.onscroll = () => this.#soon();
    this.#list.onkeydown = (event) => this.#listKey(event);
    this.#sizes.observe(this.#list);
    this.#sizes.observe(this.#ruler);
  }

  get people(): readonly Person[] {
    return this.#given;
  }

  set people(people: readonly Person[] | null | undefined) {
    this.#given = people?.every(Boolean) ? people : people?.filter(Boolean) ?? [];
    this.#selected &&= this.#given.find(({ user }) => user === this.#selected?.user);
    this.refresh();
  }

  protected render(): void {
    this.#search.placeholder = this.#search.ariaLabel = this.texts.search;
    this.#list.ariaLabel = this.texts.people;
    this.#people = new People(this.#given, this.locale);
    this.#missing = Infinity;
    this.#rows.clear();
    this.#content.replaceChildren();
    this.#showConnection();
    this.#sortSoon();
  }

  protected follow(client: Client): (() => void)[] {
    const watching = watchCurrent(client, this.#given.map(({ user }) => user), () => this.#changed(), { quiet: true });
    const ageing = setInterval(() => this.#soon(), AGE_EVERY);
    return [watching, client.on('stale', () => this.#sortSoon()), () => clearInterval(ageing)];
  }

  #presenceOf({ user }: Person): Shown {
    return current(this.client, user) ?? unknown;
  }

  // Visible rows are updated at once. The order and the counts are updated at the next sort.
  #changed(): void {
    this.#showConnection();
    if (this.#loading || this.#unsorted) return this.#sortSoon();
    if (!this.#frame && [...this.#rows.values()].some((row) => row.presence !== this.#presenceOf(row.person))) this.#soon();
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#sortSoon();
    }, this.#sortedAt + SORT_EVERY - performance.now());
  }

  // Shows the disconnected notice only after an error, not during the first attempt to connect.
  #showConnection(): void {
    const { status, error } = this.client?.state ?? {};
    write(this.#connection, (status !== 'connected' && error && this.texts.disconnected) || '');
  }

  #sortSoon(): void {
    this.#unsorted = true;
    this.#soon();
  }

  // A hidden tab gets no animation frames, so it neither sorts nor paints.
  #soon(): void {
    this.#frame ||= requestAnimationFrame(() => {
      this.#frame = 0;
      this.#sort();
      this.#paint();
    });
  }

  #sort(): void {
    if (!this.#unsorted) return;
    const { found, counts, missing } = this.#people.find(this.#search.value, ({ user }) => current(this.client, user));
    this.#shown = found;
    this.#loading = missing > 0 && missing !== this.#missing; // the presence of a malformed or refused user never arrives
    this.#missing = missing;
    this.#unsorted = false;
    this.#sortedAt = performance.now();
    groups.forEach((group, i) => {
      const count = this.#counts[i]!;
      count.toggleAttribute('hidden', !counts[group]);
      write(count.lastElementChild!, this.texts[`count${group}`].replace('{}', counts[group].toLocaleString(this.locale)));
    });
    write(this.#nobody, found.length || !this.#given.length ? '' : this.texts.nobody);
    this.#content.style.blockSize = `calc(${found.length} * var(--presence-row, 4.25rem))`;
  }

  #paint(): void {
    const height = this.#rowHeight;
    const { scrollTop, clientHeight } = this.#list;
    const from = Math.max(0, Math.floor(scrollTop / height) - SPARE);
    const visible = this.#shown.slice(from, Math.ceil((scrollTop + clientHeight) / height) + SPARE);
    for (const [person, row] of this.#rows) {
      if (visible.includes(person)) continue;
      row.element.remove();
      this.#rows.delete(person);
    }
    visible.forEach((person, i) => {
      const row = this.#rows.get(person) ?? this.#addRow(person);
      row.place(from + i, this.#shown.length, height, person === this.#selected);
      row.show(this.#presenceOf(person), this.texts, this.locale);
      const there = this.#content.children[i] ?? null; // keep the DOM in list order, which screen readers follow
      if (there !== row.element) this.#content.insertBefore(row.element, there);
    });
    const active = this.#selected && this.#rows.get(this.#selected);
    if (active) this.#list.setAttribute('aria-activedescendant', active.element.id);
    else this.#list.removeAttribute('aria-activedescendant');
  }

  #addRow(person: Person): Row {
    const row = new Row(person);
    row.element.onclick = () => this.#choose(person);
    this.#rows.set(person, row);
    return row;
  }

  get #rowHeight(): number {
    return parseFloat(getComputedStyle(this.#ruler).blockSize) || 68; // an element outside the document has no computed style
  }

  #searchKey(event: KeyboardEvent): void {
    if (event.isComposing || (event.key !== 'ArrowDown' && event.key !== 'Enter')) return;
    this.#sort();
    const [first] = this.#shown;
    if (!first) return;
    event.preventDefault();
    this.#list.focus();
    if (event.key === 'Enter') this.#choose(first);
    else this.#select(0);
  }

  #listKey(event: KeyboardEvent): void {
    this.#sort();
    const page = Math.max(1, Math.floor(this.#list.clientHeight / this.#rowHeight) - 1);
    const at = this.#selected ? this.#shown.indexOf(this.#selected) : -1;
    const to = { ArrowDown: at + 1, ArrowUp: at - 1, PageDown: at + page, PageUp: at - page, Home: 0, End: Infinity }[event.key];
    if (event.key === 'Enter' && at >= 0) this.#choose(this.#shown[at]!);
    else if (to !== undefined && this.#shown.length) this.#select(Math.min(Math.max(to, 0), this.#shown.length - 1));
    else return;
    event.preventDefault();
  }

  #select(at: number): void {
    const height = this.#rowHeight;
    this.#selected = this.#shown[at];
    this.#list.scrollTop = Math.min(at * height, Math.max(this.#list.scrollTop, (at + 1) * height - this.#list.clientHeight));
    this.#soon();
  }

  #choose(person: Person): void {
    this.#select(this.#shown.indexOf(person));
    this.dispatchEvent(new CustomEvent<Person>('choose', { detail: person, bubbles: true }));
  }
}
