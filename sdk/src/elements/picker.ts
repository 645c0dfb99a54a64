import type { Client } from '../client.js';
import { current, watchCurrent } from '../current.js';
import type { Source } from '../protocol.js';
import { PresenceElement } from './base.js';
import { h, part, write } from './dom.js';
import { durationSelect, NoteField } from './note.js';
import { sign } from './sign.js';
import { unknown, words, type Shown, type Texts } from './texts.js';
import { lasting, moment } from './time.js';

const choices = [
  ['', 'automatic'], ['Available', 'Available'], ['Busy', 'Busy'], ['DoNotDisturb', 'DoNotDisturb'], ['BeRightBack', 'BeRightBack'],
  ['Away', 'appearAway'], ['Offline', 'appearOffline'],
] as const satisfies [string, keyof Texts][];
type Choice = (typeof choices)[number][0];

const CHECK_EVERY = 20_000; // ms between checks for an expired manual status

const style = `
:host { display: inline-flex; flex-wrap: wrap; align-items: center; gap: 0.5em; font: inherit; color: inherit; }
:host([expanded]) { display: grid; grid-template-columns: minmax(0, 1fr); gap: 1em; }
select, textarea, button { box-sizing: border-box; font: inherit; color: inherit; background: var(--presence-surface, Canvas); border: 1px solid var(--presence-border, #767676); border-radius: 4px; padding: 0.3em 0.5em; }
button { cursor: pointer; }
.note { inline-size: 14em; field-sizing: content; max-block-size: 8lh; resize: none; }
.group { display: grid; grid-template-columns: minmax(0, 1fr); gap: 0.5em; }
.group .note { inline-size: 100%; min-block-size: 3lh; }
.line { display: flex; align-items: center; gap: 0.5em; }
.line > :first-child { flex: 1; }
.label, .choice[aria-pressed=true] { font-weight: 600; }
.hint, .until { font-size: 0.86em; color: var(--presence-muted, inherit); }
.choices { display: grid; grid-template-columns: 1fr 1fr; gap: 0.4em; }
.choice { display: flex; align-items: center; gap: 0.55em; text-align: start; }
.choice:first-child { grid-column: span 2; justify-content: center; }
.choice[aria-pressed=true] { border-color: var(--presence-focus, currentColor); }
.trouble { flex-basis: 100%; }
.trouble, [aria-invalid=true] + .line .hint { color: var(--presence-busy, light-dark(#c4262e, #f4707f)); }
.trouble:empty { display: none; }
`;

/**
 * `<presence-picker>` lets the user set their status, its duration and a note. It is one line, or a panel with
 * `expanded`.
 */
export class PresencePicker extends PresenceElement {
  static observedAttributes = ['expanded'];
  #own: Shown = unknown;
  #shown: Shown = unknown;
  #chosen = '';
  #reads = 0;
  #sign = h('span');
  #until = h('div', part('until'));
  #trouble = h('div', part('trouble', { role: 'alert' }));
  #status!: HTMLSelectElement;
  #buttons: HTMLButtonElement[] = [];
  #duration!: HTMLSelectElement;
  #note!: NoteField;

  protected render(): void {
    const { texts } = this;
    const expanded = this.hasAttribute('expanded');
    this.#status = h('select', part('status', { 'aria-label': texts.status }), ...choices.map(([value, text]) => new Option(texts[text], value)));
    this.#duration = durationSelect(texts.duration, texts.default, texts);
    this.#status.onchange = () => this.#choose(this.#status.value as Choice);
    this.#duration.onchange = () => this.#status.value && this.#choose(this.#status.value as Choice);
    this.#note = new NoteField(texts, expanded, (source) => this.#publish(source));
    this.draw(style, ...(expanded ? [this.#panel()] : [this.#sign, this.#status, this.#duration]), this.#note.element, this.#trouble);
    this.#paint(unknown);
    this.#paintOwn(unknown);
  }

  #panel(): HTMLElement {
    const { texts } = this;
    this.#buttons = choices.map(([value, text]) => {
      const button = h('button', part('choice', { value }), value && sign({ availability: value }), texts[text]);
      button.onclick = () => this.#choose(value);
      return button;
    });
    return h('div', part('group', { role: 'group', 'aria-label': texts.status }),
      h('div', { class: 'line' }, h('span', part('label'), texts.status), this.#duration),
      h('div', { class: 'choices' }, ...this.#buttons),
      this.#until);
  }

  protected follow(client: Client): (() => void)[] {
    let stop: (() => void) | undefined;
    let connected = false;
    let painted: Shown | undefined;
    const meet = () => {
      const { user, status } = client.state;
      if (stop && !connected && status === 'connected') void this.#readOwn();
      connected = status === 'connected';
      if (!user) return;
      stop ??= watchCurrent(client, [user], () => {
        const presence = current(client, user);
        if (!presence || presence === painted) return;
        this.#paint((painted = presence));
        if (!presence.stale) void this.#readOwn();
      }, { quiet: true });
    };
    meet();
    // Poll for the expiry of a manual status, because no update arrives if the automatic status is the same.
    const check = setInterval(() => Date.parse(this.#own.forced?.until ?? '') < Date.now() && this.#readOwn(), CHECK_EVERY);
    return [client.on('state', meet), () => stop?.(), () => clearInterval(check), () => this.#reads++];
  }

  // Reads the user's own presence. Only a read, not a watch, shows whether the status is manual or automatic.
  async #readOwn(): Promise<void> {
    const { client } = this;
    if (!client?.state.user) return;
    const read = ++this.#reads;
    const [own] = await client.api.read([client.state.user]).catch(() => []);
    if (read === this.#reads) this.#paintOwn(own ?? this.#own);
  }

  #paint(presence: Shown): void {
    this.#sign.replaceChildren(sign(presence));
    this.#shown = presence;
    this.#paintAutomatic();
    this.#note.show((presence.lastKnown ?? presence).note);
  }

  // Names the automatic status only while it is in effect. A chosen status hides what the automatic one would be.
  #paintAutomatic(): void {
    const { automatic } = this.texts;
    this.#status.options[0]!.text = this.#status.value || this.#own.forced ? automatic : `${automatic} (${words(this.#shown, this.texts)})`;
  }

  #paintOwn(own: Shown): void {
    const { texts } = this;
    const chosen = own.forced ? own.availability : '';
    this.#own = own;
    this.#chosen = chosen;
    this.#status.value = chosen;
    this.#paintAutomatic();
    for (const button of this.#buttons) button.ariaPressed = String(button.part.toggle('chosen', own !== unknown && button.value === chosen));
    const until = (text: string, time?: string) => time && text.replace('{}', moment(time, Date.now(), this.locale));
    const status = own.forced ? until(texts.setUntil, own.forced.until) ?? texts.set : own !== unknown && texts.derived;
    const noteEnd = until(texts.noteUntil, own.note?.expiry);
    this.#note.showEnd(own.note?.expiry, noteEnd);
    write(this.#until, [status, noteEnd].filter(Boolean).join(' · '));
  }

  #choose(availability: Choice): void {
    if (this.#chosen && availability !== this.#chosen) this.#duration.value = ''; // it belonged to the last status
    this.#chosen = availability;
    this.#status.value = availability;
    this.#reads++; // discard any read in progress, which would return the previous choice
    void this.#publish(availability ? { source: 'preferred', availability, ...lasting(this.#duration.value, Date.now()) } : { source: 'preferred', clear: true });
  }

  async #publish(source: Source): Promise<boolean> {
    write(this.#trouble, '');
    try {
      return !!(await this.client?.publish(source));
    } catch (err) {
      write(this.#trouble, (err as Error).message);
      return false;
    } finally {
      void this.#readOwn(); // no update arrives if the choice changes nothing that others see
    }
  }
}
