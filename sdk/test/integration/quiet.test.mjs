// A program that nobody looks at, against a running node and in real time.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Api, connect } from '../../dist/index.js';
import { ids, Node, until } from '../node.mjs';

test("a quiet program gets a change with the node's own pong, or when somebody looks", async (t) => {
  const node = await Node.start();
  const frames = [];
  class Recorded extends WebSocket {
    constructor(...args) {
      super(...args);
      this.addEventListener('message', ({ data }) => frames.push(JSON.parse(data)));
    }
    send(text) {
      frames.push(JSON.parse(text));
      super.send(text);
    }
  }
  const token = (user) => () => node.token('--user', user);
  const bob = new Api({ server: node.url, token: token('bob') });
  const say = (activity) => bob.publish({ source: 'app', key: 'tests', availability: 'Busy', activity });
  const alice = connect({ server: node.url, token: token('alice'), present: true, WebSocket: Recorded });
  t.after(async () => {
    alice.close();
    await node.stop();
  });
  const seen = () => alice.get(ids.bob)?.activity;
  alice.watch(ids.bob, () => {}, { quiet: true });
  alice.setHidden(true);
  await until(() => frames.some(({ type, pingAfterMs }) => type === 'pong' && pingAfterMs), 40_000);

  frames.length = 0;
  await say('InACall');
  await until(() => frames.some(({ type }) => type === 'pong'), 40_000);
  assert.deepEqual(
    frames.map(({ type }) => type),
    ['batch', 'ack', 'pong'],
  );
  assert.equal(seen(), 'InACall');
  assert.equal((await bob.read([ids.alice]))[0].availability, 'Available');

  await say('InAConferenceCall');
  await new Promise((resolve) => setTimeout(resolve, 3000)); // longer than the pacing of changes
  assert.deepEqual([seen(), alice.get(ids.bob).stale], ['InACall', undefined]);
  alice.setHidden(false);
  await until(() => seen() === 'InAConferenceCall', 3000);
});
