// "Tell me when they are available". A request is kept in this browser until it has notified once.

import type { Client } from '@rollcall/sdk';
import type { Person } from '@rollcall/sdk/directory';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { SavedStore } from '../store.js';
import { announce } from '../ui/Notices.js';
import { isFree } from './status.js';

const HIDDEN_WAIT = 700; // ms that a hidden tab leaves to a visible one

/** The value maps each awaited user to their name. */
export class Alerts extends SavedStore<Record<string, string>> {
  #endWatch?: () => void;

  constructor(private readonly client: Client, owner: string) {
    super(`alerts.${owner}`, {});
    this.subscribe(() => this.#watch());
    this.#watch();
  }

  add({ user, name }: Person): void {
    if (globalThis.Notification?.permission === 'default') void Notification.requestPermission();
    this.set({ ...this.value, [user]: name });
  }

  remove(user: string): void {
    const { [user]: _, ...others } = this.value;
    this.set(others);
  }

  #watch(): void {
    const endPrevious = this.#endWatch;
    this.#endWatch = this.client.watch(Object.keys(this.value), (presence) => {
      if (isFree(presence)) setTimeout(() => this.#fire(presence.user), document.hidden ? HIDDEN_WAIT : 0);
    });
    endPrevious?.();
  }

  #fire(user: string): void {
    const name = this.value[user];
    if (name === undefined) return;
    const text = t('isAvailable', { name });
    const [reword, time] = [announce(text), when(Date.now())];
    const endWatch = this.client.watch([user], (presence) => {
      if (isFree(presence)) return;
      reword(t('wasAvailable', { name, time }));
      queueMicrotask(() => endWatch());
    });
    this.remove(user);
    void notify(text, user);
  }
}

// The tag makes one notification of those of several tabs. Phones show only the notifications of a service worker.
async function notify(title: string, tag: string): Promise<void> {
  if (globalThis.Notification?.permission !== 'granted') return;
  const options = { tag, icon: 'assets/icon-192.png' };
  const worker = await navigator.serviceWorker?.getRegistration();
  if (worker?.active) await worker.showNotification(title, options);
  else new Notification(title, options).onclick = () => focus();
}
