// The list of contacts, and the detail card of one contact.

import type { Client } from '@rollcall/sdk';
import { lastSeen, noteOf, placeOf, words, type PresenceList, type Shown } from '@rollcall/sdk/elements';
import { whenConnected } from './connection.js';
import type { Contact } from './directory.js';
import { $, h, pageAs, trouble, write } from './dom.js';
import type { ExplainPanel } from './explain.js';

const AGE_EVERY = 20_000; // ms between updates of the "last seen" text

export function showPeople(client: Client, contacts: Contact[], why: ExplainPanel): void {
  const list = $<PresenceList>('people');
  const card = new Card(client, why, (blocked) => {
    list.people = contacts.map((contact) => (blocked.includes(contact.user) ? { ...contact, tag: contact.tag ? `${contact.tag}, blocked` : 'blocked' } : contact));
  });
  list.people = contacts;
  list.addEventListener('choose', (event) => card.open((event as CustomEvent<Contact>).detail));
  document.addEventListener('keydown', (event) => {
    const typing = (event.composedPath()[0] as Element).matches('input, textarea, select');
    if (event.key !== '/' || typing || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    list.blur(); // focus() has no effect if the focus is already inside the list
    list.focus();
  });
}

class Card {
  #dialog = $<HTMLDialogElement>('person');
  #contact?: Contact;
  #blocked: string[] = [];
  #reads = 0;

  constructor(private readonly client: Client, why: ExplainPanel, private readonly blocksChanged: (blocked: string[]) => void) {
    whenConnected(client, () => this.#readBlocks());
    client.on('presence', ({ user }) => user === this.#contact?.user && this.#paint());
    client.on('stale', () => this.#paint());
    setInterval(() => this.#paint(), AGE_EVERY);
    $('person-close').onclick = () => this.#dialog.close();
    $('person-why').onclick = () => {
      this.#dialog.close();
      why.open(this.#contact);
    };
  }

  open(contact: Contact): void {
    const { user, name, detail = '', login } = contact;
    this.#contact = contact;
    $('person-face').replaceChildren(h('presence-badge', { user, name }));
    write($('person-name'), name);
    write($('person-title'), detail);
    Object.assign($('person-window'), { hidden: !login, href: pageAs(login) });
    this.#dialog.showModal();
    this.#paint();
    this.#readBlocks(); // another device may have changed the block list
  }

  #paint(): void {
    if (!this.#contact || !this.#dialog.open) return;
    const { api } = this.client;
    const { user } = this.#contact;
    const presence: Shown = this.client.get(user) ?? { availability: 'PresenceUnknown' };
    const device = presence.availability !== 'Offline' && presence.device;
    const blocked = this.#blocked.includes(user);
    write($('person-status'), words(presence));
    write($('person-facts'), [lastSeen(presence, Date.now(), undefined, 'en'), placeOf(presence), device && `Device: ${device}`].filter(Boolean).join(' · '));
    write($('person-note'), noteOf(presence));
    write($('person-block'), blocked ? 'Unblock' : 'Block');
    $('person-blocked').hidden = !blocked;
    $('person-block').onclick = () => (blocked ? api.unblock(user) : api.block(user)).then(() => this.#readBlocks(), trouble);
  }

  #readBlocks(): void {
    const read = ++this.#reads;
    if (this.client.state.status !== 'connected') return;
    this.client.api.blocked().then((blocked) => {
      if (read !== this.#reads || blocked.join() === this.#blocked.join()) return;
      this.#blocked = blocked;
      this.blocksChanged(blocked);
      this.#paint();
    }, trouble);
  }
}
