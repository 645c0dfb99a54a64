// The time that writes carry, and their order after faults, against scripted nodes.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { Api } from '../dist/index.js';
import { ids } from './node.mjs';
import { pass, Script, scripted, settle, tokenFor } from './script.mjs';

beforeEach(() => {
  mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 1_800_000_000_000 });
  mock.method(performance, 'now', () => 0);
  mock.method(Math, 'random', () => 0);
});
afterEach(() => {
  mock.timers.reset();
  mock.restoreAll();
});

const moved = { code: 'moved', message: '', retryAfterMs: 100 };
const note = { source: 'note', note: 'x' };
const writes = {
  publish: (client) => client.publish(note),
  watch: (client) => client.watch(ids.bob, () => {}),
  bye: (client) => client.signOut(),
};

for (const [type, write] of Object.entries(writes)) {
  test(`each attempt of a ${type} has a new time, and none after a welcome without one`, async () => {
    const script = new Script();
    script.welcome.time = 1000;
    const { client } = await scripted({}, script);
    const { answer } = script;
    const before = script.of(type).length;
    script.answer = ({ id }) => ({ type: 'error', id, time: 5_000_000, ...moved });
    const result = write(client);
    await settle();
    await pass(100);
    for (const time of [2000, undefined]) { // a node whose clock is behind, then a welcome without a time
      script.answer = time ? () => ({ type: 'pong' }) : answer;
      script.welcome = { session: 's1', resumed: true, time };
      script.socket.end(4503);
      await pass(200);
    }
    await result;
    assert.deepEqual(script.of(type).slice(before).map(({ sentAt }) => sentAt), [1001, 5_099_980, 5_099_981, undefined]);
    assert.ok(script.of('hello').every((hello) => !('sentAt' in hello)));
  });
}

test('the device is restored in a resumed session if the attempt before got no answer', async () => {
  const script = new Script();
  const { answer } = script;
  script.answer = (frame) => (frame.type === 'publish' && !frame.socket ? { type: 'pong' } : answer(frame));
  await scripted({ present: true }, script);
  script.welcome.resumed = true;
  script.socket.end(4503);
  await pass(100);
  assert.deepEqual(script.of('publish').map(({ socket }) => socket), [0, 1]);
});

test('a refused publish is not repeated behind a bye', async () => {
  const { client, script } = await scripted();
  script.answer = ({ type, id }) => (type === 'bye' ? { type: 'pong' } : { type: 'error', id, ...moved });
  const published = assert.rejects(client.publish({ source: 'client', availability: 'Busy' }), { code: 'ended' });
  const signedOut = client.signOut();
  await pass(500);
  script.socket.say({ type: 'done', id: script.of('bye')[0].id });
  await Promise.all([published, signedOut]);
  assert.deepEqual(script.frames.slice(-2).map(({ type }) => type), ['publish', 'bye']);
  assert.equal(script.of('publish').length, 1);
});

test('the device is not restored while a refused bye waits to be repeated', async () => {
  const { client, script } = await scripted({ present: true, server: ['https://one.test', 'https://two.test'] });
  const { answer } = script;
  script.answer = ({ id }) => ({ type: 'error', id, code: 'outcome_unknown', message: '', retryAfterMs: 1000 });
  const signedOut = client.signOut();
  await pass(100);
  script.answer = answer;
  script.socket.end(4503);
  await pass(1100);
  await signedOut;
  assert.deepEqual([script.of('publish'), script.of('bye')].map((frames) => frames.map(({ socket }) => socket)), [[0], [0, 1]]);
});

/** An Api whose requests get these answers, each [status, body, time]; `asked` has them as "method path sentAt". */
function answering(...answers) {
  const asked = [];
  mock.method(globalThis, 'fetch', async (url, { method = 'GET', headers }) => {
    asked.push(`${method} ${new URL(url).pathname} ${headers['Rollcall-Sent-At'] ?? ''}`.trim());
    const [status, body, time] = answers.shift();
    return { status, ok: status === 200, headers: new Map(time && [['Rollcall-Time', time]]), json: async () => body };
  });
  return { api: new Api({ server: 'https://one.test', token: () => tokenFor(3600) }), asked };
}

const ok = [200, { items: [] }];

test('a write asks for the time once in ten minutes, and a read never', async () => {
  const { api, asked } = answering(ok, ok, [200, { time: 1000 }], ok, ok, [200, { time: 700_000_000 }], ok);
  await api.read([ids.bob]);
  await api.settings();
  await api.publish(note);
  mock.timers.tick(600_000);
  await api.changeSettings({ lastSeen: true });
  mock.timers.tick(1);
  await api.publish(note);
  assert.deepEqual(asked, [
    'POST /v1/presence', 'GET /v1/me/settings', 'GET /v1/time', 'POST /v1/publish 1000', 'PUT /v1/me/settings 599881000',
    'GET /v1/time', 'POST /v1/publish 700000000',
  ]);
});

test('a request is repeated after moved, each time with the time of the refusal', async () => {
  const { api, asked } = answering([200, { time: 1000 }], [503, { error: moved }, '5000000'], [503, { error: moved }, '9000000'], ok);
  const published = api.publish(note);
  await settle();
  await pass(200);
  await published;
  assert.deepEqual(asked.slice(1), [1000, 5_099_980, 9_099_980].map((time) => `POST /v1/publish ${time}`));
});

test('a server without the time is not asked for a minute, but an unreachable node fails the write', async () => {
  const { api, asked } = answering([504, {}], [404, { error: { code: 'not_found' } }], ok, ok, [200, null], ok);
  await assert.rejects(api.publish(note), { code: 'no_answer' });
  for (const ms of [0, 59_999, 1]) {
    mock.timers.tick(ms);
    await api.publish(note);
  }
  assert.deepEqual(asked, ['GET /v1/time', 'GET /v1/time', 'POST /v1/publish', 'POST /v1/publish', 'GET /v1/time', 'POST /v1/publish']);
});

// Answers each write by the next of its statuses, and records the writes.
function apiAnswering(statuses) {
  const sent = [];
  mock.method(globalThis, 'fetch', async (url, { method, body }) => {
    if (url.endsWith('/v1/time')) return Response.json({ time: 1000 });
    const name = body ? JSON.parse(body).note : method;
    sent.push(name);
    const status = statuses[name].shift();
    const error = status === 503 ? moved : { code: 'bad_note', message: '' };
    return Response.json(status === 200 ? { version: name } : { error }, { status });
  });
  return { sent, api: new Api({ server: 'http://node.test', token: () => tokenFor(3600) }) };
}

async function elapse() {
  for (let i = 0; i < 5; i++) await pass(100);
}

test('a refused request is not repeated behind a later write of its target', async () => {
  const { sent, api } = apiAnswering({ a: [503], b: [200], c: [503, 200], PUT: [503], DELETE: [200] });
  const results = Promise.all([
    api.publish({ source: 'note', note: 'a' }), api.publish({ source: 'note', note: 'b' }),
    api.publish({ source: 'note', note: 'c', user: ids.bob }), api.block(ids.bob), api.unblock(ids.bob),
  ]);
  await elapse();
  assert.deepEqual((await results).slice(0, 3).map(({ version }) => version), ['b', 'b', 'c']);
  assert.deepEqual(sent, ['a', 'b', 'c', 'PUT', 'DELETE', 'c']);
});

test('a refused request is repeated if the later write of its target has failed', async () => {
  const { sent, api } = apiAnswering({ a: [503, 200], b: [400] });
  const first = api.publish({ source: 'note', note: 'a' });
  const second = assert.rejects(api.publish({ source: 'note', note: 'b' }), { code: 'bad_note' });
  await elapse();
  await second;
  assert.equal((await first).version, 'a');
  assert.deepEqual(sent, ['a', 'b', 'a']);
});
