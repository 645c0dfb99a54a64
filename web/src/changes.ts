// The log of presence changes, newest first.

import type { Client, Presence } from '@rollcall/sdk';
import { noteOf, placeOf, words } from '@rollcall/sdk/elements';
import type { Contact } from './directory.js';
import { $, h, signOf, timeOfDay, write } from './dom.js';
import { clock, onPublished, spell, type Published } from './latency.js';

const KEPT = 40;
const FEW = 50; // with more contacts than this, there are too many changes to read or to announce
const PAINT_EVERY = 250; // ms

interface Change {
  contact: Contact;
  presence: Presence;
  said: string;
  at: number;
  line?: HTMLElement;
}

/** Describes the visible differences between two presences. Returns '' if there are none. */
function difference(before: Presence, now: Presence): string {
  return [
    words(before) !== words(now) && words(now),
    noteOf(before) !== noteOf(now) && (noteOf(now) ? `“${noteOf(now)}”` : 'note cleared'),
    placeOf(before) !== placeOf(now) && (placeOf(now) || 'location cleared'),
  ].filter(Boolean).join(' · ');
}

function lineOf({ contact, presence, said, at }: Change): HTMLElement {
  return h('li', {}, h('time', {}, timeOfDay(at)), signOf(presence), h('p', {}, h('bdi', {}, contact.name), ' ', said), h('span', { class: 'took', 'aria-hidden': 'true' }));
}

class Log {
  #changes: Change[] = [];
  #published: Published[] = []; // recent publishes; a publish and its change can arrive in either order
  #timer?: ReturnType<typeof setTimeout>;
  #paintedAt = -Infinity;
  #box = $<HTMLDetailsElement>('history');

  constructor(private readonly me: Contact, open: boolean) {
    this.#box.open = open;
    this.#box.ontoggle = () => this.#soon();
    document.addEventListener('visibilitychange', () => this.#soon());
    onPublished((published) => this.#keep(this.#published, published));
  }

  add(change: Change): void {
    this.#keep(this.#changes, change);
  }

  #keep<T>(list: T[], item: T): void {
    if (list.push(item) > KEPT) list.shift();
    this.#soon();
  }

  #soon(): void {
    if (this.#box.open && !document.hidden) this.#timer ??= setTimeout(() => this.#paint(), this.#paintedAt + PAINT_EVERY - performance.now());
  }

  #paint(): void {
    this.#timer = undefined;
    this.#paintedAt = performance.now();
    const lines = $('changes');
    let latest = '';
    for (const change of this.#changes) {
      if (!change.line) lines.prepend((change.line = lineOf(change)));
      const { contact, presence, line } = change;
      const cause = this.#published.find(({ user, version, at }) => version === presence.version && presence.user.endsWith(user) && at <= change.at);
      if (!cause) continue;
      const took = spell(change.at - cause.at);
      write(line.lastElementChild!, took);
      latest = `${contact === this.me ? 'Your last change was back here' : `${contact.name}'s last change arrived`} after ${took}`;
    }
    if (latest) write($('latency'), latest);
    while (lines.children.length > KEPT) lines.lastElementChild!.remove();
  }
}

export function showChanges(client: Client, me: Contact, contacts: Contact[]): void {
  const log = new Log(me, contacts.length <= FEW && matchMedia('(width >= 52rem) and (height >= 40rem)').matches);
  const known = new Map<string, { contact: Contact; presence?: Presence }>([me, ...contacts].map((contact) => [contact.user, { contact }]));
  client.on('presence', (presence) => {
    const last = known.get(presence.user);
    if (!last) return;
    const said = last.presence && difference(last.presence, presence);
    last.presence = presence;
    if (said) log.add({ contact: last.contact, presence, said, at: clock() });
  });
}
