// Users with names, against a node whose issuer gives no GUIDs.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Api, connect } from '../dist/index.js';
import { Node, until } from './node.mjs';
import { startIssuer } from './tokens.mjs';

// By Python's uuid.uuid5.
const tenant = 'b2afec65-b1b9-5640-aef2-93e6aaedbaa2';
const [name, id] = ['auth0|42', '8:orgid:654ef224-878f-5d62-be7d-01f49c325b80'];

let issuer;
let node;
let app;
before(async () => {
  issuer = await startIssuer();
  node = await Node.start('--issuer', issuer.url, '--audience', 'rollcall', '--tenant', 'example');
  app = new Api({ server: node.url, token: () => issuer.token('app', 'Presence.ReadWrite.All Presence.Changes.Read.All') });
  await app.publish({ source: 'note', note: 'first', user: name });
});
after(async () => {
  await node?.stop();
  issuer?.close();
});

test('who is watched by name comes back with it, also when the first look-up fails', async (t) => {
  t.mock.method(globalThis, 'fetch').mock.mockImplementationOnce(() => Promise.reject(new Error('no network')));
  const bob = connect({ server: node.url, token: () => issuer.token('bob', 'Presence.Read.All Presence.ReadWrite') });
  t.after(() => bob.close());
  const errors = [];
  bob.on('error', ({ code }) => errors.push(code));
  const spellings = [name, `${tenant}/name:${name}`, id, `${tenant}/${id}`];
  const stops = spellings.map((user) => bob.watch(user, () => {}));
  await until(() => spellings.every((user) => bob.get(user)?.user === id));
  assert.deepEqual(spellings.map((user) => bob.get(user).userName), [name, name, undefined, undefined]);
  assert.deepEqual([bob.state.userName, bob.state.tenant, errors], ['bob', tenant, ['no_answer']]);
  stops.slice(1).forEach((stop) => stop());
  await app.publish({ source: 'note', note: 'second', user: name });
  await until(() => bob.get(name).note.content === 'second');
  await bob.api.block(name);
  assert.deepEqual(await bob.api.blocked(), [id]);
});

test('an integer is the name that its digits spell, as in the attribute of a badge', async (t) => {
  await app.publish({ source: 'note', note: 'numbered', user: '42' });
  const bob = connect({ server: node.url, token: () => issuer.token('bob', 'Presence.Read.All') });
  t.after(() => bob.close());
  bob.watch([42], () => {});
  assert.equal((await until(() => bob.get(42))).note.content, 'numbered');
});

test('reads and feeds of many long names', async () => {
  const users = [name, ...Array.from({ length: 300 }, (_, i) => `${'é'.repeat(120)}/${i}`)];
  assert.deepEqual((await app.read(users)).map(({ userName }) => userName), users);
  assert.deepEqual((await app.read([name, 'nobody'])).map(({ unknown }) => unknown), [undefined, true]);
  assert.deepEqual(await app.ids([name, id.slice(8)]), [{ user: id, userName: name }, { user: id }]);
  for (const followed of [[name], users]) {
    for await (const { item } of app.changes({ users: followed, after: 'start' })) {
      assert.deepEqual([item.user, item.userName], [id, name]);
      break;
    }
  }
});

test('onUnknown hears the names that were never seen', async (t) => {
  const heard = [];
  const options = { server: node.url, onUnknown: (names) => heard.push(names) };
  const carol = connect({ ...options, token: () => issuer.token('carol', 'Presence.Read.All Presence.ReadWrite') });
  t.after(() => carol.close());
  carol.watch([name, 'watched', id], () => {});
  await until(() => heard.length);
  await carol.api.block(name);
  await carol.api.block('blocked');
  await carol.api.unblock('blocked');
  await new Api({ ...options, token: () => issuer.token('app', 'Presence.ReadWrite.All') }).publish({ source: 'note', note: 'x', user: 'published' });
  assert.deepEqual(heard, [['watched'], ['blocked'], ['blocked'], ['published']]);
});
