// The page's entry point. The URL selects the user (?as=alice), so that a link can open a window as that user. All URLs
// are relative, so that the page works under any proxy path.

import { use } from '@rollcall/sdk/elements';
import { showChanges } from './changes.js';
import { showConnection } from './connection.js';
import { contactOf, MOST_CONTACTS, samples, type Entry } from './directory.js';
import { $, h, pageAs, trouble, write } from './dom.js';
import { ExplainPanel } from './explain.js';
import { TimedClient } from './latency.js';
import { showMe } from './me.js';
import { showPeople } from './people.js';
import { BugReport } from './report.js';

const query = new URLSearchParams(location.search);

async function json<T>(address: string, init?: RequestInit): Promise<T> {
  const answer = await fetch(address, init);
  if (!answer.ok) throw new Error(`${address} was answered with ${answer.status}`);
  return answer.json() as Promise<T>;
}

function showChoice(directory: Entry[]): void {
  const card = ({ login, name, title }: Entry) => h('li', {}, h('a', { class: 'card', href: pageAs(login) },
    h('presence-badge', { name, 'aria-hidden': 'true' }), h('strong', {}, name), h('span', { class: 'muted' }, title)));
  $('faces').replaceChildren(...directory.filter(({ login }) => login).map(card));
  $('choose').hidden = false;
}

function contactsWanted(): number {
  const wanted = Number(query.get('contacts'));
  if (Number.isInteger(wanted) && wanted >= 0 && wanted <= MOST_CONTACTS) return wanted;
  trouble({ message: `"contacts" in the address must be a whole number up to ${MOST_CONTACTS}` });
  return 0;
}

function showBoard(viewer: Entry, login: string, others: Entry[]): void {
  const client = new TimedClient({
    server: new URL('.', location.href).href,
    stay: true,
    token: async () => (await json<{ access_token: string }>(`dev/token?user=${encodeURIComponent(login)}`, { method: 'POST' })).access_token,
  });
  const me = contactOf(viewer, viewer);
  const contacts = [...others, ...samples(contactsWanted() - others.length, viewer.tenant)].map((entry) => contactOf(entry, viewer));
  use(client, { texts: { search: 'Search people' } });
  client.on('error', trouble);
  showConnection(client);
  showMe(client, me);
  const report = new BugReport(client, [me, ...contacts]);
  client.log = (line) => report.note(line);
  showPeople(client, contacts, new ExplainPanel(client, me, contacts));
  showChanges(client, me, contacts);
  $('board').hidden = $('session').hidden = false;
}

async function start(): Promise<void> {
  const directory = await json<Entry[]>('assets/people.json');
  const viewer = directory.find(({ login }) => login && login === query.get('as')?.trim().toLowerCase());
  if (viewer?.login) showBoard(viewer, viewer.login, directory.filter((entry) => entry !== viewer));
  else showChoice(directory);
}

start().catch((err: Error) => {
  write($('stale-words'), `The page could not start: ${err.message}.`);
  $('retry').onclick = () => location.reload();
  $('stale').hidden = false;
  throw err;
});
