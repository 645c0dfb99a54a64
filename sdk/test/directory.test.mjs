// The directory's entry point, against the fictional company of a development node.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Directory } from '../dist/directory.js';
import { connect } from '../dist/index.js';
import { ids, Node, until } from './node.mjs';

let node;
let options;
before(async () => {
  node = await Node.start();
  const token = await node.token('--user', 'alice');
  options = { server: node.url, token: () => token };
  assert.ok((await fetch(`${node.url}/dev/company`, { method: 'POST' })).ok);
});
after(() => node?.stop());

test('people, groups and photos', async () => {
  const directory = new Directory(options);
  assert.equal((await directory.me()).person.name, 'Alice Archer');
  const [team] = (await directory.groups({ q: 'engin' })).items;
  assert.deepEqual(await directory.group(team.id), team);
  const first = await directory.people({ group: team.id, limit: 1 });
  const rest = await directory.people({ group: team.id, cursor: first.next });
  assert.deepEqual([first.total, rest.items.length + 1, rest.next], [team.members, team.members, undefined]);
  const [amara] = first.items;
  assert.equal((await directory.photo(amara)).type, 'image/png');
  assert.equal((await directory.person(amara.mail.toUpperCase())).user, amara.user);
  const found = await directory.lookUp([amara.mail, ...Array(150).fill('nobody@home.example'), ids.bob]);
  assert.deepEqual(found.map(({ user }) => user), [amara.user, ids.bob]);
  assert.deepEqual([await directory.person(ids.dave), await directory.group('x'), await directory.photo({ user: ids.bob })], [undefined, undefined, undefined]);
  await assert.rejects(directory.people({ limit: 501 }), { code: 'bad_request' });
  await assert.rejects(directory.people({ signal: AbortSignal.abort() }), { name: 'AbortError' });
});

test('a mail address can be watched', async (t) => {
  const client = connect(options);
  t.after(() => client.close());
  client.watch('BOB@home.example', () => {});
  assert.equal((await until(() => client.get('BOB@home.example'))).user, ids.bob);
  assert.equal((await new Directory(client.api).me()).user, ids.alice);
});
