// The picker's field for the user's note. Enter shares it, Shift+Enter begins a new line.

import type { Presence, Source } from '../protocol.js';
import { h, part, write } from './dom.js';
import type { Texts } from './texts.js';
import { durations, lasting } from './time.js';

const LONGEST = 280; // code points

/** Returns a select for a duration. Its first option, labeled `first`, uses the node's default. */
export function durationSelect(label: string, first: string, texts: Texts): HTMLSelectElement {
  return h('select', part('duration', { 'aria-label': label }), new Option(first, ''), ...durations.map(([value, text]) => new Option(texts[text], value)));
}

export class NoteField {
  readonly element: HTMLElement;
  #field: HTMLTextAreaElement;
  #duration: HTMLSelectElement;
  #left = h('span', part('hint'));
  #end = new Option(); // the end of the published note
  #published: Presence['note'];
  #draft = false; // the field has text that has not been published yet

  /** `publish` resolves to whether the node accepted the source. */
  constructor(private readonly texts: Texts, expanded: boolean, private readonly publish: (source: Source) => Promise<boolean>) {
    this.#field = h('textarea', part('note', { rows: '1', dir: 'auto', 'aria-label': texts.note, placeholder: expanded ? texts.notePrompt : texts.note }));
    this.#duration = durationSelect(texts.keep, texts.untilCleared, texts);
    this.#field.oninput = () => {
      this.#draft = true;
      this.#count();
    };
    this.#field.onkeydown = (event) => {
      if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
      event.preventDefault();
      void this.#share();
    };
    if (!expanded) this.#field.onchange = () => this.#draft && this.#share();
    this.element = expanded ? this.#form() : this.#field;
    this.#count();
  }

  /** Shows the published note, unless the user is editing a draft. */
  show(published: Presence['note']): void {
    this.#published = published;
    const note = published?.content ?? '';
    if (this.#draft || this.#field.value === note) return;
    this.#field.value = note;
    this.#count();
  }

  /** Offers and selects the published note's end, so that an edit keeps it. */
  showEnd(expiry = '', label = ''): void {
    if (expiry === this.#end.value) return;
    Object.assign(this.#end, { value: expiry, text: label });
    if (expiry) this.#duration.append(this.#end);
    else this.#end.remove();
    this.#duration.value = expiry;
  }

  #lasting(): { duration?: string } {
    const { value } = this.#duration;
    if (!value || value !== this.#end.value) return lasting(value, Date.now());
    return { duration: `PT${Math.max(1, Math.ceil((Date.parse(value) - Date.now()) / 1000))}S` };
  }

  #form(): HTMLElement {
    const clear = h('button', part('clear'), this.texts.clear);
    const share = h('button', part('share'), this.texts.share);
    share.onclick = () => this.#share();
    clear.onclick = () => {
      this.#field.value = '';
      this.#count();
      void this.#share();
    };
    return h('div', part('group'),
      h('div', { class: 'line' }, h('span', part('label'), this.texts.note), this.#duration),
      this.#field,
      h('div', { class: 'line' }, this.#left, clear, share));
  }

  #count(): void {
    const left = LONGEST - [...this.#field.value.trim()].length;
    write(this.#left, this.texts.left.replace('{}', String(left)));
    this.#field.ariaInvalid = String(left < 0);
  }

  async #share(): Promise<void> {
    const { value } = this.#field;
    const note = value.trim();
    const data = note === this.#published?.content ? this.#published.data : undefined; // an app's emoji belongs to its text
    const taken = await this.publish(note ? { source: 'note', note, ...(data !== undefined && { data }), ...this.#lasting() } : { source: 'note', clear: true });
    if (taken && this.#field.value === value) this.#draft = false;
  }
}
