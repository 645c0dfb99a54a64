// The package in a program, against a running node.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Api, connect } from '../dist/index.js';
import { ids, Node, until } from './node.mjs';
import { makeKey } from './tokens.mjs';

let node;
let key;
const open = [];
before(async () => {
  key = await makeKey();
  node = await Node.start('--dev-key', key.file);
});
after(async () => {
  open.forEach((client) => client.close());
  await node?.stop();
  await key?.remove();
});

function client(login, options) {
  const made = connect({ server: node.url, token: () => node.token('--user', login), ...options });
  open.push(made);
  return made;
}

test('sees what somebody publishes, and what becomes of it', async () => {
  const [alice, bob] = [client('alice'), client('bob', { present: true })];
  const seen = [];
  const stop = alice.watch(ids.bob, (presence) => seen.push(presence.availability));
  await until(() => seen.at(-1) === 'Available');
  const { version, durability } = await bob.publish({ source: 'preferred', availability: 'DoNotDisturb', duration: 'PT1H' });
  assert.match(version, /^A\d{20}$/);
  assert.equal(durability, 1);
  await until(() => seen.at(-1) === 'DoNotDisturb');
  assert.equal(alice.get(ids.bob).version, version);
  assert.equal(alice.state.status, 'connected');
  stop();
  await bob.publish({ source: 'preferred', clear: true });
  const [{ availability }] = await alice.api.read([ids.bob]);
  assert.equal(availability, 'Available');
  assert.equal(seen.at(-1), 'DoNotDisturb', 'a watch that has ended says nothing');
});

test('a name where users have none is an error, and the others are watched', async () => {
  const alice = client('alice');
  alice.watch(['bob', ids.carol], () => {});
  const { code, message } = await new Promise((resolve) => alice.on('error', resolve));
  assert.match(`${code} ${message}`, /^bad_id "bob" is not a user id: .* by GUID, not by name/);
  await until(() => alice.get(ids.carol));
});

test('watches more people than one endpoint may', async () => {
  const users = Array.from({ length: 1200 }, (_, i) => `8:orgid:00000000-0000-4000-8000-${String(i).padStart(12, '0')}`);
  const carol = client('carol');
  const seen = new Map();
  carol.watch(users, ({ user, availability }) => seen.set(user, availability));
  await until(() => seen.size === users.length);
  assert.deepEqual(new Set(seen.values()), new Set(['Offline']));
});

test('reads, blocks, and changes settings without a connection', async () => {
  const alice = new Api({ server: node.url, token: () => node.token('--user', 'alice') });
  await alice.publish({ source: 'app', key: 'tests', availability: 'Busy', activity: 'InACall', duration: 'PT5M' });
  const bob = new Api({ server: node.url, token: () => node.token('--user', 'bob') });
  const users = Array.from({ length: 700 }, (_, i) => `00000000-0000-4000-9000-${String(i).padStart(12, '0')}`);
  const items = await bob.read([ids.alice, ...users]);
  assert.equal(items.length, 701);
  assert.equal(items[0].activity, 'InACall');
  await alice.block(ids.bob);
  assert.deepEqual(await alice.blocked(), [ids.bob]);
  assert.equal((await bob.read([ids.alice]))[0].availability, 'Offline');
  await alice.unblock(ids.bob);
  assert.deepEqual(await alice.changeSettings({ lastSeen: false }), { lastSeen: false });
  assert.equal((await bob.read([ids.alice]))[0].lastActive, undefined);
  assert.deepEqual(await alice.changeSettings({ lastSeen: true }), await alice.settings());
  await alice.publish({ source: 'app', key: 'tests', clear: true });
  await assert.rejects(alice.publish({ source: 'preferred', availability: 'Busy', activity: 'InACall' }), { code: 'bad_state' });
});

test('follows the changes of the tenant as an application', async () => {
  const app = new Api({ server: node.url, token: () => node.token('--app') });
  const stop = new AbortController();
  const alice = new Api({ server: node.url, token: () => node.token('--user', 'alice') });
  const publish = (availability, activity) => alice.publish({ source: 'app', key: 'feed', availability, activity });
  await publish('Busy', 'InACall');
  const first = app.changes({ after: 'start', signal: stop.signal });
  const { token } = (await first.next()).value;
  await first.return();
  await publish('DoNotDisturb', 'Presenting');
  for await (const { item } of app.changes({ after: token, signal: stop.signal })) if (item.activity === 'Presenting') break;
  const rest = app.changes({ signal: stop.signal });
  const end = rest.next();
  stop.abort();
  assert.equal((await end).done, true);
});

test('an application watches and follows some users', async () => {
  const bot = client('bot', { token: () => node.token('--app') });
  bot.watch(ids.carol, () => {});
  for (const user of [ids.bob, ids.carol]) await bot.publish({ source: 'note', note: 'by the bot', user });
  await until(() => bot.get(ids.carol)?.note?.content === 'by the bot');
  for (const others of [0, 500]) {
    const users = [ids.carol, ...Array.from({ length: others }, (_, i) => `8:other${i}`)];
    for await (const { item } of bot.api.changes({ users, after: 'start' })) {
      assert.equal(item.user, ids.carol);
      if (item.note?.content === 'by the bot') break;
    }
  }
});

test('reads beyond the rate limit wait for their turn', async () => {
  const api = new Api({ server: node.url, token: () => node.token('--user', 'carol') });
  const answers = await Promise.all(Array.from({ length: 30 }, () => api.read([ids.bob])));
  assert.deepEqual(answers.map((list) => list.length), Array(30).fill(1));
});
