// The user's own panel around the picker, and their state in the tab's icon and title.

import type { Client, Location } from '@rollcall/sdk';
import { icon, words, type Shown } from '@rollcall/sdk/elements';
import type { Contact } from './directory.js';
import { $, h, pageAs, trouble, write } from './dom.js';
import { Sources, type Kind } from './sources.js';

const MINUTE = 60_000;
const CHECK_EVERY = 5_000; // ms between checks for an ended call or calendar entry

export function showMe(client: Client, me: Contact): void {
  const { user, name, detail = '' } = me;
  for (const id of ['you-face', 'you-open']) $(id).replaceChildren(h('presence-badge', { user, name }));
  write($('you-name'), name);
  write($('you-title'), detail);
  const showWords = () => write($('you-words'), words(client.get(user) ?? { availability: 'PresenceUnknown' }));
  client.watch(user, showWords);
  client.on('stale', showWords);
  $('leave').onclick = () => client.signOut().then(() => location.assign(pageAs()));
  matchMedia('(width < 52rem)').onchange = () => $('you').togglePopover(false);
  showInTab(client, me);
  showSources(new Sources(`rollcall.sources.${me.login}`, localStorage, (source) => client.publish(source)));
  showLocation(client, user);
}

// Shows the user's status in the tab's icon and title. Without a connection it is shown as unknown.
function showInTab(client: Client, { user, name }: Contact): void {
  const paint = () => {
    const presence: Shown = (client.state.status === 'connected' && client.get(user)) || { availability: 'PresenceUnknown' };
    const link = $<HTMLLinkElement>('icon');
    const picture = icon(presence);
    if (link.href !== picture) link.href = picture;
    document.title = `${name} · ${words(presence)} · Rollcall`;
  };
  client.watch(user, paint);
  client.on('state', paint);
}

function press(group: string, pressed: (value: string) => boolean): void {
  for (const button of $(group).querySelectorAll('button')) button.ariaPressed = String(pressed(button.value));
}

function onPress(group: string, act: (value: string) => Promise<unknown>): void {
  for (const button of $(group).querySelectorAll('button')) button.onclick = () => act(button.value).catch(trouble);
}

function showSources(sources: Sources): void {
  const paint = () => {
    const running = sources.running(Date.now());
    press('now', (kind) => kind in running);
  };
  onPress('now', (kind) => sources.toggle(kind as Kind, Number($<HTMLSelectElement>('now-for').value) * MINUTE, Date.now()).then(paint));
  $('now-end').onclick = () => sources.clear().then(paint, trouble);
  addEventListener('storage', paint);
  setInterval(paint, CHECK_EVERY);
  paint();
}

function showLocation(client: Client, user: string): void {
  const manual = { source: 'location', key: 'manual' } as const;
  onPress('place', (type) => client.publish(type ? { ...manual, locationType: type as Location['locationType'] } : { ...manual, clear: true }));
  client.watch(user, ({ location }) => press('place', (type) => (type || 'unspecified').toLowerCase() === (location?.type ?? 'Unspecified').toLowerCase()));
}
