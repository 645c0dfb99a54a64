// One row of the list element.

import { avatar, avatarStyle } from './avatar.js';
import { h, part, write } from './dom.js';
import { nameOf, type Person } from './people.js';
import { sign } from './sign.js';
import { noteOf, placeOf, words, type Shown, type Texts } from './texts.js';
import { lastSeen } from './time.js';

export const rowStyle = `${avatarStyle}
.row { position: absolute; inset-inline: 0; box-sizing: border-box; block-size: var(--presence-row, 4.25rem); contain: strict; padding-inline: 0.6em; cursor: pointer; line-height: 1.3;
  display: grid; grid-template: 'face who who' 'face what when' / auto minmax(0, 1fr) auto; align-content: center; column-gap: 0.9em; }
.row:hover { background: var(--presence-hover, rgb(128 128 128 / 0.12)); }
.face { grid-area: face; align-self: center; }
.who { grid-area: who; display: flex; align-items: baseline; gap: 0.5em; min-inline-size: 0; }
.title { display: flex; align-items: baseline; gap: 0.5em; flex: none; max-inline-size: 100%; }
.what { grid-area: what; }
.when { grid-area: when; display: grid; justify-items: end; align-content: start; }
.name, .detail, .status, .note, .seen { overflow: hidden; text-overflow: ellipsis; white-space: nowrap; inline-size: fit-content; max-inline-size: 100%; unicode-bidi: plaintext; }
.note { white-space: pre-line; overflow-wrap: anywhere; display: -webkit-box; -webkit-box-orient: vertical; -webkit-line-clamp: 1; inline-size: auto; }
.name { font-weight: 600; }
.status { font-size: 0.93em; }
.detail, .note, .when, .tag { font-size: 0.86em; color: var(--presence-muted, inherit); }
.tag { flex: none; padding-inline: 0.5em; border: 1px solid var(--presence-border, #767676); border-radius: 1em; }
.tag:empty { display: none; }
@container (min-width: 36rem) {
  .row { grid-template: 'face who what when' / auto minmax(0, 4fr) minmax(0, 5fr) 9.5em; align-items: center; }
  .who { display: block; }
  .note { -webkit-line-clamp: 2; }
}
`;

export class Row {
  readonly element: HTMLElement;
  /** The presence that the row currently shows. */
  presence?: Shown;
  #position = '';
  #sign = h('span', { class: 'place' });
  #status = h('div', part('status'));
  #note = h('div', part('note'));
  #location = h('div', part('location'));
  #seen = h('div', part('seen'));

  constructor(readonly person: Person) {
    const [name, tag, detail] = [nameOf(person), person.tag ?? '', person.detail ?? ''];
    const title = h('div', { class: 'title' }, h('div', part('name', { title: name }), name), h('span', part('tag'), tag));
    this.element = h('div', part('row', { role: 'option' }),
      h('span', { class: 'face' }, avatar(name), this.#sign),
      h('div', { class: 'who' }, title, h('div', part('detail'), detail)),
      h('div', { class: 'what' }, this.#status, this.#note),
      h('div', { class: 'when' }, this.#seen, this.#location));
  }

  place(at: number, of: number, height: number, selected: boolean): void {
    const position = [at, of, height, selected].join();
    if (position === this.#position) return;
    this.#position = position;
    const { element } = this;
    element.id = `row-${at}`;
    element.style.insetBlockStart = `${at * height}px`;
    element.ariaPosInSet = String(at + 1);
    element.ariaSetSize = String(of);
    element.ariaSelected = String(selected);
  }

  show(presence: Shown, texts: Texts, locale?: string): void {
    const known = presence.lastKnown ?? presence;
    write(this.#seen, lastSeen(presence, Date.now(), texts, locale));
    if (presence === this.presence) return;
    this.presence = presence;
    this.#sign.replaceChildren(sign(presence));
    write(this.#status, words(presence, texts));
    write(this.#note, noteOf(known));
    write(this.#location, placeOf(known, texts));
  }
}
