// "Tell me when they are available". A request is kept in this browser, without a name, until it has notified once.

import type { Client } from '@rollcall/sdk';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { SavedStore } from '../store.js';
import { announce } from '../ui/Notices.js';
import type { Contacts } from './contacts.js';
import { isFree } from './status.js';

// The ms that a window leaves to those at which the user is more likely to look.
const UNFOCUSED_WAIT = 300;
const HIDDEN_WAIT = 700;
const CLAIM_TIME = 10_000; // ms within which the other windows learn from the storage that a request has ended

/** A notice that has been shown. */
interface Told {
  name: string;
  /** When the person was available, once they no longer are. */
  time?: string;
  reword(text?: string): void;
}

const textOf = ({ name, time }: Pick<Told, 'name' | 'time'>) => (time ? t('wasAvailable', { name, time }) : t('isAvailable', { name }));

/** The value maps each awaited user to the time of the request. */
export class Alerts extends SavedStore<Record<string, number>> {
  #endWatch?: () => void;
  #told = new Map<string, Told>();

  constructor(private readonly client: Client, private readonly contacts: Contacts, owner: string) {
    super(`alerts.${owner}`, {});
    this.subscribe(() => this.#watch());
    this.set(Object.fromEntries(Object.entries(this.value).map(([user, at]) => [user, Number(at) || 0]))); // release 1.1.0 stored names
  }

  add(user: string): void {
    if (globalThis.Notification?.permission === 'default') void Notification.requestPermission();
    this.set({ ...this.value, [user]: Date.now() });
  }

  remove(user: string): void {
    const { [user]: _, ...others } = this.value;
    this.set(others);
  }

  /** Gives the notices the present names, and ends the requests and notices of people who are no longer anywhere on the page. */
  async followNames(isFavourite: (user: string) => boolean): Promise<void> {
    for (const { user, name, nameless } of await this.contacts.lookUp([...new Set([...Object.keys(this.value), ...this.#told.keys()])])) {
      const told = this.#told.get(user);
      if (told) told.name = name;
      if (nameless && !isFavourite(user)) this.#forget(user);
      else told?.reword(textOf(told));
    }
  }

  #forget(user: string): void {
    this.#told.get(user)?.reword();
    this.#told.delete(user);
    void withdraw(user);
    this.remove(user);
  }

  // This watch is not quiet, so the connection stays prompt while somebody is awaited.
  #watch(): void {
    const endPrevious = this.#endWatch;
    this.#endWatch = this.client.watch(Object.keys(this.value), (presence) => {
      const wait = document.hidden ? HIDDEN_WAIT : document.hasFocus() ? 0 : UNFOCUSED_WAIT;
      if (isFree(presence)) setTimeout(() => void this.#fire(presence.user), wait);
    });
    endPrevious?.();
  }

  async #fire(user: string): Promise<void> {
    const asked = this.value[user];
    if (asked === undefined || !(await claim(`rollcall-alert ${user} ${asked}`))) return;
    this.remove(user);
    const [person] = await this.contacts.lookUp([user]).catch(() => []);
    const [name, time] = [person?.name ?? t('unnamed', { id: user.slice(-6) }), when(Date.now())];
    this.#told.get(user)?.reword();
    const told: Told = { name, reword: announce(textOf({ name })) };
    this.#told.set(user, told);
    const endWatch = this.client.watch([user], (presence) => {
      if (isFree(presence)) return;
      told.time = time;
      told.reword(textOf(told));
      queueMicrotask(() => endWatch());
    }, { quiet: true }); // it only rewords the notice in the page
    await notify(textOf(told), user);
  }
}

/** Resolves to true in only one window of the browser. Pages on plain http have no locks. */
function claim(name: string): Promise<boolean> {
  if (!navigator.locks) return Promise.resolve(true);
  return new Promise((resolve) => {
    void navigator.locks.request(name, { ifAvailable: true }, async (lock) => {
      resolve(!!lock);
      if (lock) await new Promise((release) => setTimeout(release, CLAIM_TIME));
    });
  });
}

// Phones show only the notifications of a service worker.
async function notify(title: string, tag: string): Promise<void> {
  if (globalThis.Notification?.permission !== 'granted') return;
  const options = { tag, icon: 'assets/icon-192.png' };
  const worker = await navigator.serviceWorker?.getRegistration();
  if (worker?.active) await worker.showNotification(title, options);
  else new Notification(title, options).onclick = () => focus();
}

async function withdraw(tag: string): Promise<void> {
  const worker = await navigator.serviceWorker?.getRegistration();
  for (const notification of (await worker?.getNotifications?.({ tag })) ?? []) notification.close();
}
