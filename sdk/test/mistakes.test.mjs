// What a developer is told of a mistake, and that the documented setup works.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { Api, connect } from '../dist/index.js';
import { SCOPES, startApp } from './account.mjs';
import { browserTest, openPage } from './browser.mjs';
import { until } from './node.mjs';
import { Script, settle, tokenFor } from './script.mjs';

let app;
let context;
let tab;
before(async () => {
  app = await startApp();
  if (!app.browser) return;
  context = await app.browser.newContext();
  tab = await app.open(context, app.token('alice'));
});
after(() => app?.close());

async function listen(t, handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return `http://127.0.0.1:${server.address().port}`;
}

// Returns all warnings of a client up to its third attempt, or its end.
async function warningsOf({ page }) {
  await until(() => page.warnings.length);
  for (let i = 0; i < 2; i++) {
    await page.evaluate(() => client.retry());
    await until(() => page.evaluate(() => client.state.status !== 'connecting'));
  }
  await page.evaluate(() => client.close());
  return page.warnings.splice(0);
}

browserTest('each mistake gives one warning with its cause and remedy', async (t) => {
  const proxy = await listen(t, (_, answer) => answer.writeHead(426, { 'Access-Control-Allow-Origin': '*' }).end());
  const dead = await listen(t, ({ socket }) => socket.destroy());
  const good = app.token('bob');
  for (const [token, options, warning] of [
    [good, { server: `${app.node.url}/v1` }, /\/v1 answered 404: server must be the address that the node prints/],
    [good, { server: dead }, /cannot be reached: check server/],
    [good, { server: proxy }, /a proxy must pass Upgrade/],
    [undefined, {}, /sign in again \(no_token\)/],
    ['<!doctype html>', {}, /gave no JWT/],
    [app.token('bob', SCOPES, { aud: 'graph' }), {}, /a token of http:\S+ for "graph": check its --issuer and --audience/],
    [app.token('bob', 'Presence.Read'), {}, /needs one of these scopes: Presence.Read.All/],
    [app.token('bob', 'Presence.Read.All'), {}, /Presence.ReadWrite.*pass present: false/],
  ]) {
    await tab.page.evaluate(() => client.close());
    await tab.signIn(token, options);
    const warnings = await warningsOf(tab);
    assert.equal(warnings.length, 1, warnings.join('\n'));
    assert.match(warnings[0], warning);
  }
});

browserTest('a wrong origin is named', async (t) => {
  const origin = await listen(t, async ({ url }, answer) => {
    const file = await fetch(app.origin + url);
    answer.setHeader('Content-Type', file.headers.get('Content-Type')).end(await file.text());
  });
  const foreign = await app.open(context, app.token('bob'), {}, origin);
  assert.deepEqual(await warningsOf(foreign), [`rollcall: ${app.node.url} answered, but not to this page: the node must run with --origin ${origin}, or server is its admin port (no_answer)`]);
  await assert.rejects(foreign.page.evaluate(() => client.api.settings()), /check server, and the node's --origin/);
});

browserTest('a lost connection and signing out give no warning', async () => {
  await tab.signIn(app.token('carol'));
  await tab.reaches('connected');
  const { sockets } = tab.page;
  await tab.expire();
  await until(() => tab.page.sockets > sockets);
  await tab.reaches('connected');
  await tab.page.evaluate(() => client.signOut());
  await tab.reaches('ended');
  assert.deepEqual(tab.page.warnings, []);
});

browserTest('a server that is unset or lacks its scheme is no path of the page', async () => {
  const token = app.token('dave');
  for (const server of [undefined, null, 'undefined/presence', 'presence.example.com', '127.0.0.1:8080', 'localhost', 'ws://127.0.0.1']) {
    await assert.rejects(tab.signIn(token, { server }), /server must be an address/, `${server}`);
  }
  for (const server of ['/presence.v2', './', 'presence']) await tab.page.evaluate((path) => signIn({ server: path }).then(() => client.close()), server);
});

test('single requests name a wrong address or token', async (t) => {
  const html = await listen(t, (_, answer) => answer.end('<!doctype html>'));
  await assert.rejects(new Api({ server: html, token: () => 'x' }).settings(), { code: 'no_answer', message: /answered 200: server must be/ });
  await assert.rejects(new Api({ server: app.node.url, token: () => 'x' }).settings(), { code: 'token_invalid', message: /no JWT/ });
  assert.throws(() => new Api({ server: html, token: 'x' }), { code: 'bad_option' });
});

test('a token is taken in its usual forms', async () => {
  const token = tokenFor(3600);
  const forms = [`Bearer ${token}`, `${token}\n`, JSON.stringify(token), { accessToken: token, idToken: 'x' }, { token }, new Response(token), Response.json({ access_token: token })];
  for (const form of forms) {
    const script = new Script();
    const client = connect({ server: 'https://one.test', token: () => form, WebSocket: script.WebSocket });
    assert.equal((await until(() => script.of('hello')[0])).token, token);
    client.close();
  }
});

test('without a first token, retry asks again at once and signOut returns', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const token = t.mock.fn(() => new Response('<h1>Sign in</h1>', { status: 401 }));
  const client = connect({ server: 'https://one.test', token, WebSocket: new Script().WebSocket });
  await settle();
  assert.match(client.state.error.message, /answered 401/);
  client.retry();
  assert.equal(token.mock.callCount(), 2);
  await client.signOut();
  assert.equal(client.state.status, 'ended');
});

test('a retry during an attempt that then fails is not lost', async (t) => {
  t.mock.method(console, 'warn', () => {});
  t.mock.method(Math, 'random', () => 0.99);
  const sockets = [];
  class Silent {
    constructor() {
      sockets.push(this);
    }
    close() {}
  }
  const client = connect({ server: 'https://one.test', token: () => tokenFor(3600), WebSocket: Silent });
  t.after(() => client.close());
  const waits = [];
  client.on('state', ({ status, retryAt }) => status === 'waiting' && waits.push(retryAt - Date.now()));
  await settle();
  client.retry();
  await settle();
  sockets[0].onclose({ code: 1006, reason: '' });
  await until(() => sockets.length === 2);
  sockets[1].onclose({ code: 1006, reason: '' });
  await until(() => waits.length === 2);
  assert.deepEqual(waits.map((ms) => ms > 0), [false, true]);
});

test('a plain object that token() throws is described without its other fields', async () => {
  const token = () => Promise.reject({ error: 'login_required', refresh_token: 'secret' });
  await assert.rejects(new Api({ server: app.node.url, token }).settings(), { code: 'no_token', message: '{"error":"login_required"}' });
});

test('a client ends when the node welcomes it as another user', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const script = new Script();
  const client = connect({ server: 'https://one.test', token: () => tokenFor(3600), WebSocket: script.WebSocket });
  await settle();
  script.welcome.user = 'another';
  script.socket.end(4503);
  const refused = assert.rejects(client.publish({ source: 'note', note: 'mine' }), /another user/);
  client.retry();
  await refused;
  await settle();
  assert.deepEqual([client.state.status, client.state.user, script.of('publish')], ['ended', 'me', []]);
});

async function example(file, marker) {
  const blocks = (await readFile(new URL(file, import.meta.url), 'utf8')).split('```js\n').slice(1);
  return blocks.map((block) => block.split('```')[0]).find((block) => block.includes(marker));
}

browserTest("the README's example runs with the documented token endpoint", async (t) => {
  const { presenceToken } = await import(`data:text/javascript,${encodeURIComponent(await example('../../docs/clients.md', 'presenceToken'))}`);
  const tokenUrl = await listen(t, async (request, answer) => {
    const { scope, ...form } = Object.fromEntries(new URLSearchParams(await text(request)));
    assert.deepEqual(form, { grant_type: 'refresh_token', refresh_token: 'first', client_id: 'app', client_secret: 'secret' });
    answer.end(JSON.stringify({ access_token: app.token('erin', scope), refresh_token: 'second' }));
  });
  const handler = presenceToken({ tokenUrl, clientId: 'app', clientSecret: 'secret', scope: SCOPES });
  const session = {};
  const script = (await example('../README.md', '/presence-token')).replace('https://presence.example.com', app.node.url);
  app.pages['/presence-token'] = (_, answer) => handler({ session }, answer);
  app.pages['/readme'] = `<script type="importmap">{"imports":{"@rollcall/sdk":"/dist/index.js"}}</script><p id="bob"></p><script type="module">${script}</script>`;
  assert.equal((await fetch(`${app.origin}/presence-token`)).status, 401);
  session.refreshToken = 'first';
  const page = await openPage(context, `${app.origin}/readme`);
  await page.getByText('Offline Offline').waitFor();
  const api = new Api({ server: app.node.url, token: () => app.token('frank') });
  await until(async () => (await api.read(['erin']))[0].availability === 'Busy');
  assert.deepEqual([session.refreshToken, page.warnings], ['second', []]);
});
