// The manual's recipe for push notifications, against a node and real clients.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { stripTypeScriptTypes } from 'node:module';
import { after, before, test, type TestContext } from 'node:test';
import { Api, connect, type Client, type DeviceKind } from '../dist/index.js';
import { Node, until } from './node.mjs';
import { startIssuer } from './tokens.mjs';

type Recipe = (api: Api, users: string[]) => Promise<string[]>;

const MINUTE = 60_000;

let issuer: Awaited<ReturnType<typeof startIssuer>>;
let node: Node;
let whomToPush: Recipe;

before(async () => {
  const page = await readFile(new URL('../../docs/recipes.md', import.meta.url), 'utf8');
  const recipe = /```ts\n([^`]*whomToPush[^`]*)```/.exec(page)?.[1] ?? assert.fail('the page has no recipe');
  assert.ok(recipe.trim().split('\n').length <= 10, 'the recipe has more than ten lines');
  const program = `data:text/javascript,${encodeURIComponent(stripTypeScriptTypes(recipe))}`;
  ({ whomToPush } = (await import(program)) as { whomToPush: Recipe });
  issuer = await startIssuer();
  node = await Node.start('--issuer', issuer.url, '--audience', 'rollcall', '--tenant', 'example');
});

after(async () => {
  await node.stop();
  issuer.close();
});

const server = () => node.url as string;
const access = (subject: string, scope: string) => ({ server: server(), token: () => issuer.token(subject, scope) });
const as = (user: string) => access(user, 'Presence.Read.All Presence.ReadWrite');
const backend = (scope = 'Presence.Devices.Read.All') => new Api(access('app', scope));
const pushes = async (user: string) => (await whomToPush(backend(), [user])).includes(user);

/** Connects a device that was last used `idleMs` ago. */
async function device(t: TestContext, user: string, kind: DeviceKind, idleMs: number): Promise<Client> {
  const client = connect({ ...as(user), device: kind });
  t.after(() => {
    client.close();
  });
  await client.publish({ source: 'client', availability: 'Available', idleMs });
  return client;
}

test('no push during Do not disturb with a closed laptop', async (t) => {
  const laptop = await device(t, 'sleeper', 'Desktop', 0);
  await laptop.publish({ source: 'preferred', availability: 'DoNotDisturb', duration: 'PT8H' });
  await laptop.signOut();
  assert.equal((await backend().readDevices(['sleeper']))[0]?.availability, 'Offline');
  assert.equal(await pushes('sleeper'), false);
  await new Api(as('sleeper')).publish({ source: 'preferred', clear: true });
  assert.equal(await pushes('sleeper'), true);
});

test('no push at the desktop while appearing offline', async (t) => {
  const desktop = await device(t, 'hider', 'Desktop', 0);
  await desktop.publish({ source: 'preferred', availability: 'Offline' });
  assert.equal(await pushes('hider'), false);
});

test('a push after leaving the desktop four minutes ago for the phone', async (t) => {
  await device(t, 'walker', 'Desktop', 4 * MINUTE);
  await device(t, 'walker', 'Mobile', 0);
  assert.equal(await pushes('walker'), true);
});

test('no push after going from the phone to the desktop', async (t) => {
  await device(t, 'sitter', 'Mobile', 0);
  await device(t, 'sitter', 'Desktop', 0);
  assert.equal(await pushes('sitter'), false);
});

test('no push after typing, and one again as soon as the computer sleeps', async (t) => {
  const desktop = await device(t, 'typist', 'Desktop', 2 * MINUTE);
  assert.equal(await pushes('typist'), true);
  desktop.used();
  await until(async () => !(await pushes('typist')));
  desktop.sleep();
  await until(() => pushes('typist'), 10_000); // within the grace period
});

test('without last seen, a computer counts until it is idle', async (t) => {
  await new Api(as('private')).changeSettings({ lastSeen: false });
  const desktop = await device(t, 'private', 'Desktop', 2 * MINUTE);
  assert.equal(await pushes('private'), false);
  await desktop.publish({ source: 'client', availability: 'Available', idleMs: 6 * MINUTE });
  assert.equal(await pushes('private'), true);
});

test('each of many users gets their own answer, and all get a push if the read fails', async (t) => {
  await device(t, 'u700', 'Web', 0);
  const users = ['u1', ...Array.from({ length: 800 }, (_, i) => `u${i}`)];
  const others = users.filter((user) => user !== 'u700');
  assert.deepEqual(await whomToPush(backend(), users), others);
  const log = t.mock.method(console, 'error', () => undefined);
  assert.deepEqual(await whomToPush(backend('Presence.Read.All'), users), users);
  assert.match(String(log.mock.calls[0]?.arguments[0]), /Presence\.Devices\.Read\.All/);
});

test('a push if nothing is known of the devices', async (t) => {
  const api = backend();
  t.mock.method(api, 'readDevices', () => Promise.resolve([{ user: 'old', availability: 'DoNotDisturb' }]));
  assert.deepEqual(await whomToPush(api, ['old']), ['old']);
});
