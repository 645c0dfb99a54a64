// The hooks under StrictMode and the elements, with a real client in a page.
import assert from 'node:assert/strict';
import { after, before } from 'node:test';
import { Api } from '../dist/index.js';
import { browserTest as test, bundle, openPage, site } from './browser.mjs';
import { ids, until } from './node.mjs';

const app = `
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { Client, connect } from './dist/index.js';
import { use } from './dist/elements.js';
import { PresenceProvider, useConnection, usePresence, usePresenceClient } from './dist/react.js';

const server = new URLSearchParams(location.search).get('node');
const tokenOf = (user) => async () => (await (await fetch(server + '/dev/token?user=' + user)).json()).access_token;

function Colleague({ user, watch }) {
  const presence = usePresence(user, watch);
  return <li>{presence ? [presence.activity, presence.lastKnown?.activity].join(' ').trim() : 'none'}</li>;
}
function Connection() {
  const { status, error } = useConnection();
  window.client = usePresenceClient();
  return <output>{status} {status === 'ended' && error.code}</output>;
}
const root = createRoot(document.querySelector('#app'));
const render = ({ as, users, watch, ...props }) => root.render(
  <StrictMode>
    <PresenceProvider key={as} server={server} token={as && tokenOf(as)} {...props}>
      <Connection />
      {users.map((user, i) => <Colleague key={i} user={user} watch={watch} />)}
    </PresenceProvider>
  </StrictMode>);
Object.assign(window, { Client, render, tokenOf, use, connectAs: (user) => connect({ server, token: tokenOf(user) }) });`;

const html = '<!doctype html><html lang="en"><title>app</title><link rel="icon" href="data:,"><div id="app"></div><script type="module" src="/app.js"></script>';

let at;
let bob;
before(async () => {
  at = await site({ '/': html, '/app.js': await bundle(app) });
  bob = new Api({ server: at.node.url, token: () => at.node.token('--user', 'bob') });
  await say('InACall');
});
after(() => at?.close());

const say = (activity) => bob.publish({ source: 'app', key: 'tests', availability: 'Busy', activity });

async function open(t) {
  const context = await at.browser.newContext();
  t.after(() => context.close());
  const page = await openPage(context, `${at.origin}/?node=${at.node.url}`);
  page.render = (props) => page.evaluate((given) => render(given), { users: [ids.bob], ...props });
  page.shows = async (selector, ...texts) => {
    const read = async () => (await page.locator(selector).allTextContents()).map((text) => text.trim());
    await until(async () => String(await read()) === String(texts)).catch(async () => assert.deepEqual(await read(), texts));
  };
  return page;
}

test('the provider connects while it has a token, and anew only for another key', async (t) => {
  const page = await open(t);
  await page.render({});
  await page.shows('output, li', 'connecting', 'none');
  await page.render({ as: 'alice' });
  await page.shows('output, li', 'connected', 'InACall');
  const first = await page.evaluateHandle(() => client);
  assert.ok(await first.evaluate((one) => one instanceof Client), 'the hooks have no copy of the client');

  await page.render({ as: 'alice', users: [ids.bob, ids.bob] }); // with a new token function
  await page.shows('li', 'InACall', 'InACall');
  assert.deepEqual([await first.evaluate((one) => one === client), page.sockets], [true, 1]);

  await page.render({ as: 'carol' });
  await until(() => page.evaluate((carol) => client?.state.user === carol, ids.carol));
  assert.equal(await first.evaluate(({ state }) => state.status), 'ended');
  const second = await page.evaluateHandle(() => client);
  await page.render({ as: 'carol', token: null });
  await page.shows('output, li', 'connecting', 'none');
  assert.equal(await second.evaluate(({ state }) => state.status), 'ended');
  assert.deepEqual(page.problems, []);
});

test('a provider without a new key writes nothing for the previous user, and names the remedy', async (t) => {
  const page = await open(t);
  const renderWith = (as, user) => page.evaluate(([key, name]) => render({ as: key, users: [name], token: tokenOf(name) }), [as, user]);
  for (const [key, write] of [['alice', (note) => client.publish(note)], ['carol', (note) => client.api.publish(note)]]) {
    await page.render({ as: key });
    await until(() => page.evaluate((user) => window.client?.state.user === user, ids[key]));
    await page.render({ as: key, users: [] }); // another function of the same user
    await page.shows('li');
    await page.evaluate(write, { source: 'note', note: 'own' });
    await renderWith(key, 'bob');
    await page.locator('li').waitFor({ state: 'attached' });
    await assert.rejects(page.evaluate(write, { source: 'note', note: 'by bob' }), /another user's token.*provider key/);
    assert.equal((await bob.read([ids[key]]))[0].note.content, 'own');
  }
  await page.render({ as: 'alice' });
  await page.shows('output', 'connected');
  await page.evaluate(() => client.signOut());
  await page.render({ as: 'alice' });
  await until(() => page.warnings.some((text) => /has ended.*change its key/.test(text)));
});

test('the provider refuses a string as token, and warns once of a token that is no JWT', async (t) => {
  const page = await open(t);
  await page.render({ as: 'alice', token: 'a.b.c' });
  await page.shows('output', 'ended bad_option');
  await page.evaluate(() => render({ as: 'alice', users: [], token: () => 'opaque' }));
  await page.shows('output', 'ended token_invalid');
  assert.deepEqual(page.warnings, ['rollcall: The token is not valid for this service; token() gave no JWT: it must give an access token (token_invalid)']);
});

test("the provider takes the app's client late, and leaves it open", async (t) => {
  const page = await open(t);
  await page.render({ client: null });
  await page.shows('li', 'none');
  await page.evaluate((users) => render({ users, client: (window.own = connectAs('alice')) }), [ids.bob]);
  await page.shows('li', 'InACall');
  await page.render({});
  await page.shows('li', 'none');
  assert.equal(await page.evaluate(() => own.state.status), 'connected');
});

test('a wrong option or user blanks nothing else', async (t) => {
  const page = await open(t);
  await page.render({ as: 'alice', server: 'ftp://127.0.0.1' });
  await page.shows('output, li', 'ended bad_option', 'none');
  const tooLong = `8:${'x'.repeat(600)}`; // only the node refuses it
  await page.render({ as: 'alice', users: [undefined, null, '', 'Doe, Jane', 'a name', tooLong, ids.bob] });
  await page.shows('li', ...Array(6).fill('none'), 'InACall');
});

test('a list shows the others beside people without an id or a name', async (t) => {
  const page = await open(t);
  await page.evaluate((user) => {
    use(connectAs('alice'));
    document.body.innerHTML = '<presence-badge user="Doe, Jane" text></presence-badge><presence-list></presence-list>';
    const list = document.querySelector('presence-list');
    list.people = undefined;
    list.people = [{ user: '', name: 'Guest' }, { name: 'Invited', detail: null }, null, { user: 'Doe, Jane' }, { user, name: 'Bob' }];
  }, ids.bob);
  await page.shows('.text, .status', 'Status unknown', 'In a call', ...Array(3).fill('Status unknown'));
  assert.deepEqual(page.problems, []);
});

test('hooks and elements show no live status while the browser is offline, or after the end', async (t) => {
  const page = await open(t);
  await page.render({ as: 'alice' });
  await page.shows('output', 'connected');
  await page.evaluate((user) => {
    use(client);
    document.body.insertAdjacentHTML('beforeend', `<presence-badge user="${user}" text></presence-badge><presence-list></presence-list><presence-picker></presence-picker>`);
    document.querySelector('presence-list').people = [{ user, name: 'Bob' }];
  }, ids.bob);
  const all = 'li, .text, .connection, .count:not([hidden]), .row .status';
  const coloured = () => page.locator('.sign:not(.offline):visible').count();
  await page.shows(all, 'InACall', 'In a call', '', '1 busy', 'In a call');
  await until(async () => await coloured() === 4);

  // On a machine without a network the browser is offline from the start and sends no event, so the test sends it too.
  await page.context().setOffline(true);
  assert.notEqual(await page.evaluate(() => dispatchEvent(new Event('offline')) && client.state.status), 'connected');
  await page.shows(all, 'PresenceUnknown InACall', 'Last known: In a call', 'Not connected', '1 unknown', 'Last known: In a call');
  assert.equal(await coloured(), 0);

  await page.context().setOffline(false);
  await page.evaluate(() => dispatchEvent(new Event('online')));
  await page.shows(all, 'InACall', 'In a call', '', '1 busy', 'In a call');
  await page.evaluate(() => client.signOut());
  await page.shows(all, 'PresenceUnknown InACall', 'Last known: In a call', 'Not connected', '1 unknown', 'Last known: In a call');
  assert.equal(await coloured(), 0);
});

test('hooks and elements go quiet in a hidden page, but not in one that has not asked, or beside a prompt hook', async (t) => {
  const page = await open(t);
  let quiet;
  page.on('websocket', (socket) => socket.on('framesent', ({ payload }) => {
    const frame = JSON.parse(payload);
    if (frame.type === 'ping') quiet = !!frame.quiet;
  }));
  await page.evaluate(() => Object.defineProperty(document, 'visibilityState', { value: 'hidden' }));
  await page.render({ as: 'alice', users: [] });
  await until(() => quiet !== undefined);
  assert.equal(quiet, false);
  await page.render({ as: 'alice' });
  await page.evaluate((user) => {
    use(client);
    document.body.insertAdjacentHTML('beforeend', `<presence-badge user="${user}"></presence-badge><presence-picker></presence-picker><presence-list></presence-list>`);
    document.querySelector('presence-list').people = [{ user, name: 'Bob' }];
  }, ids.bob);
  await until(() => quiet);
  await page.render({ as: 'alice', watch: { quiet: false } });
  await until(() => !quiet);
});
