// Watches of groups, against a scripted node. tabs.test.mjs and protocol.test.mjs use a running one.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { watchGroup } from '../dist/groups.js';
import { item, pass, scripted, settle } from './script.mjs';

beforeEach(() => mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: 1_800_000_000_000 }));
afterEach(() => mock.timers.reset());

const member = (user, availability) => ({ person: { user, name: user }, presence: item(user, 0, availability) });
const rows = ({ members }) => members.map(({ person, presence }) => `${person.name} ${presence.availability}`).join();

async function watching(window = { size: 2 }) {
  const { client, script } = await scripted();
  const watch = watchGroup(client, 'sales', window, () => {});
  await settle();
  const say = (frame) => script.socket.say({ type: 'group', watch: script.of('watchGroup')[0].watch, total: 2, ...frame });
  say({ complete: true, order: ['a', 'b'], members: [member('a', 'Away'), member('b', 'Busy')] });
  return { client, script, watch, say };
}

test('frames add up to a view, in which unchanged members keep their identity', async () => {
  const { client, script, watch, say } = await watching();
  const [, b] = watch.view.members;
  say({ members: [member('a', 'Available')] });
  assert.equal(rows(watch.view), 'a Available,b Busy');
  say({ order: ['b', 'c'], members: [member('c', 'Offline')] });
  script.socket.say({ type: 'group', watch: 'of another tab', complete: true, order: [] });
  assert.equal(rows(watch.view), 'b Busy,c Offline');
  say({ complete: true, order: ['b'], members: [member('b', 'Busy')] });
  assert.equal(watch.view.members[0], b);
  client.close();
});

test('scrolling sends the newest window, and close ends the watch after it', async () => {
  const { client, script, watch } = await watching();
  for (let offset = 1; offset <= 50; offset++) watch.show({ offset, size: 2, availability: ['Busy'] });
  await pass(100);
  assert.deepEqual(script.of('watchGroup').map(({ offset }) => offset), [undefined, 1, 50]);
  assert.deepEqual(script.of('watchGroup')[2].availabilities, ['Busy']);
  watch.show({ size: 1 });
  watch.close();
  await pass(100);
  assert.deepEqual(script.frames.slice(-2).map(({ type }) => type), ['watchGroup', 'unwatchGroup']);
  client.close();
});

test('a watch is stale without a connection, and is sent again on the next one', async () => {
  const { client, script, watch, say } = await watching({ offset: 7, size: 2 });
  script.welcome = { session: 's1', resumed: true };
  script.socket.end(1006);
  assert.deepEqual([watch.view.stale, rows(watch.view)], [true, 'a Away,b Busy']);
  await pass(2000);
  assert.deepEqual(script.of('watchGroup').map(({ socket, offset }) => [socket, offset]), [[0, 7], [1, 7]]);
  say({ order: ['x'] }); // depends on a frame that was missed
  assert.ok(watch.view.stale);
  say({ complete: true, order: ['a'], members: [member('a', 'Busy')] });
  assert.deepEqual([watch.view.stale, rows(watch.view)], [undefined, 'a Busy']);
  client.close();
});

test('an ended watch shows its error, and is tried again only if waiting helps', async () => {
  const { client, script, watch, say } = await watching();
  say({ error: { code: 'overloaded', message: 'full', retryAfterMs: 3000 } });
  assert.deepEqual([watch.view.error.code, watch.view.members], ['overloaded', []]);
  for (const [code, asked] of [['not_found', 3], ['forbidden', 4], ['forbidden', 4]]) {
    script.answer = ({ id }) => ({ type: 'error', id, code, message: 'no' });
    await pass(asked === 3 ? 6000 : 4000);
    script.socket.say({ type: 'pong' });
    assert.deepEqual([watch.view.error.code, script.of('watchGroup').length], [code, asked]);
  }
  client.close();
});
