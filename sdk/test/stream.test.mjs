// The connection against a scripted node with a clock of its own: what it sends, in which order, and what it makes of faults.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { ids } from './node.mjs';
import { item, pass, Script, scripted, settle, tokenFor, version } from './script.mjs';

beforeEach(() => {
  mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 1_800_000_000_000 });
  mock.method(Math, 'random', () => 0.5);
  mock.method(globalThis, 'fetch', () => Promise.reject(new Error('the scripted node has no HTTP')));
  mock.method(console, 'warn', () => {});
});
afterEach(() => {
  mock.timers.reset();
  mock.restoreAll();
});

test('tries all addresses before each back-off while no node serves', async () => {
  const script = Object.assign(new Script(), { up: false });
  await scripted({ server: ['https://one.test', 'https://two.test', 'https://three.test'] }, script);
  await pass(60_000);
  script.urls = [];
  await pass(8400); // two back-offs of half the 8 s
  assert.equal(new Set(script.urls).size, 3);
  assert.ok(script.urls.length >= 6 && script.urls.length <= 7, `${script.urls.length} attempts`);
});

test('begins with hello, the list and the device', async () => {
  const { client, script } = await scripted({ present: true, endpoint: 'tab-1' });
  client.watch([ids.bob, ids.bob.slice(8).toUpperCase()], () => {});
  await settle();
  assert.equal(script.socket.url.searchParams.get('client'), `rollcall-js/${JSON.parse(readFileSync(new URL('../package.json', import.meta.url))).version}`);
  const [hello, list, device, watch] = script.frames;
  assert.deepEqual({ ...hello, token: '' }, { type: 'hello', token: '', endpoint: 'tab-1', device: 'Desktop', lazyAcks: true, unstoredList: true, movable: true, socket: 0 });
  assert.deepEqual([list.type, list.replace, list.add], ['watch', true, []]);
  assert.deepEqual([device.source, device.availability, device.idleMs], ['client', 'Available', 0]);
  assert.deepEqual([watch.add, watch.remove], [[ids.bob], []]);
});

test('acknowledges the first batch at once, more within a second, two at once, and never over a gap', async () => {
  const { script } = await scripted();
  const acks = () => script.of('ack').map(({ seq }) => seq);
  script.socket.say({ type: 'batch', seq: 1, items: [] });
  await settle();
  assert.deepEqual(acks(), [1]);
  script.socket.say({ type: 'batch', seq: 2, items: [] });
  await pass(700);
  assert.deepEqual(acks(), [1]);
  await pass(100);
  assert.deepEqual(acks(), [1, 2]);
  script.socket.say({ type: 'batch', seq: 4, items: [] });
  script.socket.say({ type: 'batch', seq: 5, items: [] });
  await pass(100);
  assert.deepEqual(acks(), [1, 2, 2]);
  script.socket.say({ type: 'batch', seq: 3, items: [] });
  await pass(750);
  assert.deepEqual(acks(), [1, 2, 2, 5]);
  script.socket.say({ type: 'batch', seq: 5, items: [] });
  await pass(100);
  assert.deepEqual(acks(), [1, 2, 2, 5, 5], 'a batch that comes again has lost its acknowledgement');
});

test('where the node agrees, acknowledges after five seconds, sixteen batches or four kilobytes', async () => {
  const { script } = await scripted();
  script.socket.say({ type: 'welcome', session: 's1', resumed: true, user: 'me', lazyAcks: true });
  let seq = 0;
  for (const [batches, size, wait, acknowledged] of [[1, 0, 100, 1], [15, 0, 4000, 1], [0, 0, 1000, 16], [16, 0, 100, 32], [1, 4096, 100, 33], [1, 0, 100, 33]]) {
    for (let i = 0; i < batches; i++) script.socket.say({ type: 'batch', seq: ++seq, items: [], filler: 'x'.repeat(size) });
    await pass(wait);
    assert.equal(script.of('ack').at(-1).seq, acknowledged);
  }
});

test('acknowledges in its pings if the node announces their interval, which is long for a phone', async () => {
  for (const [device, interval] of [['Desktop', 7000], ['Mobile', 15_000]]) {
    const { client, script } = await scripted({ device });
    script.socket.say({ type: 'welcome', session: 's1', resumed: true, user: 'me', lazyAcks: true, pingAfterMs: 7000, idlePingAfterMs: 15_000 });
    script.socket.say({ type: 'batch', seq: 1, items: [] });
    await pass(interval - 100);
    assert.deepEqual([...script.of('ack'), ...script.of('ping')], []);
    await pass(200);
    assert.deepEqual([script.of('ack'), script.of('ping').map(({ seq }) => seq)], [[], [1]]);
    client.close();
  }
});

test('never shows an older state after a newer one', async () => {
  const { client, script } = await scripted();
  const seen = [];
  client.watch(ids.bob, ({ availability }) => seen.push(availability));
  await settle();
  script.socket.say({ type: 'batch', seq: 1, items: [item(ids.bob, 20, 'Busy')] });
  script.socket.say({ type: 'batch', seq: 2, items: [item(ids.bob, 19, 'Away')] });
  script.socket.say({ type: 'batch', seq: 1, items: [item(ids.bob, 30, 'Away')] });
  assert.deepEqual(seen, ['Busy']);
});

test('resumes with the session and what has arrived; what was not answered is sent again', async () => {
  const { client, script } = await scripted({ present: true });
  client.watch(ids.bob, () => {});
  await settle();
  script.socket.say({ type: 'batch', seq: 1, items: [item(ids.bob, 10)] });
  script.answer = () => ({ type: 'pong' });
  const published = client.publish({ source: 'note', note: 'x' });
  await settle();
  script.socket.end(4503);
  assert.equal(client.state.status, 'waiting');
  assert.equal(client.get(ids.bob).availability, 'Available', 'what was known stays');
  delete script.answer;
  script.answer = ({ id }) => ({ type: 'done', id, version: version(50) });
  script.welcome = { session: 's1', resumed: true };
  const before = script.frames.length;
  await pass(1000);
  const [hello, note, ...rest] = script.frames.slice(before);
  assert.deepEqual([hello.session, hello.ack], ['s1', 1]);
  assert.equal(note.note, 'x');
  assert.deepEqual(rest, [], 'nothing else is asked again');
  assert.equal((await published).version, version(50));
  assert.deepEqual([client.state.status, client.state.resumed], ['connected', true]);
});

test('asks for everything when the session is gone, and says for how long nobody was there', async () => {
  const { client, script } = await scripted({ present: true });
  client.watch(ids.bob, () => {});
  await pass(60_000);
  script.welcome = { session: 's2', resumed: false };
  script.socket.end(4408);
  const before = script.frames.length;
  await pass(1000);
  const [, list, device] = script.frames.slice(before);
  assert.deepEqual([list.add, list.replace], [[ids.bob], true]);
  assert.ok(device.idleMs >= 60_000 && device.idleMs < 62_000, `${device.idleMs}`);
});

test('cuts long lists to what a frame takes, and gives whom an endpoint has no room for to the next one', async () => {
  const users = Array.from({ length: 2500 }, (_, i) => `8:orgid:00000000-0000-4000-8000-${String(i).padStart(12, '0')}`);
  const { client, script } = await scripted();
  script.room = 700; // the tenant allows less than usual
  const stop = client.watch(users, () => {});
  await pass(10_000);
  const added = script.of('watch').flatMap(({ add }) => add);
  assert.deepEqual([...new Set(added)].sort(), users);
  assert.ok(script.of('watch').every(({ add }) => add.length <= 200 && JSON.stringify(add).length < 16_000));
  assert.equal(new Set(script.of('hello').map(({ endpoint }) => endpoint)).size, 4);
  stop();
  await pass(1000);
  assert.equal(script.of('bye').length, 3, 'endpoints that watch nobody are given back');
});

test('publishes one after the other, and waits as long as the node asks', async () => {
  const { client, script } = await scripted();
  let refusals = 1;
  const { answer } = script;
  script.answer = (frame) => (frame.note === 'a' && refusals-- > 0 ? { type: 'error', id: frame.id, code: 'publish_rate', message: '', retryAfterMs: 1000 } : answer(frame));
  const both = Promise.all([client.publish({ source: 'note', note: 'a' }), client.publish({ source: 'note', note: 'b' })]);
  await pass(900);
  assert.deepEqual(script.of('publish').map(({ note }) => note), ['a']);
  await pass(200);
  await both;
  assert.deepEqual(script.of('publish').map(({ note }) => note), ['a', 'a', 'b']);
});

test('tells the code of a refusal that waiting does not help', async () => {
  const { client, script } = await scripted();
  script.answer = ({ id }) => ({ type: 'error', id, code: 'bad_note', message: 'too long' });
  await assert.rejects(client.publish({ source: 'note', note: 'x' }), { name: 'PresenceError', code: 'bad_note', message: 'too long' });
});

test('gives the node a fresh token before the old one ends, over the same connection', async () => {
  let n = 0;
  const { script } = await scripted({ token: () => tokenFor(400, ++n) });
  await pass(299_000);
  assert.equal(n, 1);
  await pass(2_000);
  assert.deepEqual([n, script.of('token').length, script.sockets.length], [2, 1, 1]);
  script.socket.say({ type: 'notice', code: 'token_expiring', afterMs: 30_000 });
  await settle();
  assert.deepEqual([n, script.of('token').length, script.sockets.length], [3, 2, 1]);
});

test('takes a new token after each 4401, and names the reason', async () => {
  let n = 0;
  const { client, script } = await scripted({ token: () => tokenFor(3600, ++n) });
  for (let i = 1; i <= 3; i++) {
    assert.equal(n, i);
    script.socket.end(4401, 'token_expired');
    assert.equal(client.state.error.code, 'token_expired');
    await pass(2100);
  }
  assert.equal(client.state.status, 'connected');
});

test('ends after 4403 and after 4409 on an id of the app, and says why to whoever waits', async () => {
  for (const code of [4403, 4409]) {
    const { client, script } = await scripted({ endpoint: 'mine' });
    script.answer = () => ({ type: 'pong' });
    const waiting = client.publish({ source: 'note', note: 'x' });
    await settle();
    script.socket.end(code);
    await assert.rejects(waiting, { closeCode: code });
    await pass(60_000);
    assert.deepEqual([client.state.status, script.sockets.length], ['ended', 1]);
  }
});

test('takes another id after 4409 where it has chosen the first itself', async () => {
  const { client, script } = await scripted();
  script.socket.end(4409);
  await pass(1000);
  const [first, second] = script.of('hello');
  assert.notEqual(second.endpoint, first.endpoint);
  assert.equal(client.state.status, 'connected');
});

test('goes where and when a node that goes away says, but never from https to http', async () => {
  const { script } = await scripted();
  const leave = async (notice, ms) => {
    script.socket.say({ type: 'notice', code: 'going_away', afterMs: 0, ...notice });
    script.socket.end(4503);
    await pass(ms);
    return script.urls.at(-1);
  };
  await pass(11_000);
  assert.equal(await leave({ url: 'https://two.test', delayMs: 1800 }, 1700), 'wss://one.test/v1/stream');
  await pass(100);
  assert.equal(script.urls.at(-1), 'wss://two.test/v1/stream');
  await pass(11_000);
  assert.equal(await leave({ url: 'http://three.test' }, 100), 'wss://two.test/v1/stream'.replace('two', 'one'));
});

test('with stay it comes back to its own address when a node that goes away says', async () => {
  const { script } = await scripted({ stay: true });
  script.socket.say({ type: 'notice', code: 'going_away', afterMs: 0, url: 'https://two.test', delayMs: 1800 });
  script.socket.end(4503);
  await pass(1700);
  assert.equal(script.urls.length, 1);
  await pass(100);
  assert.deepEqual(script.urls, ['wss://one.test/v1/stream', 'wss://one.test/v1/stream']);
});

test('goes to its place without a change of state, and keeps it until a handshake fails', async () => {
  const script = Object.assign(new Script(), { place: 'https://balancer.test/at/5f1c' });
  const { client } = await scripted({}, script);
  assert.equal(client.state.status, 'connected');
  for (const up of [true, false]) {
    await pass(11_000);
    script.up = up;
    script.socket.end(1006);
    await pass(600);
  }
  script.up = true;
  await pass(1100);
  assert.deepEqual(script.urls.map((url) => /one.test(.*)\/v1/.exec(url)[1]), ['', '/at/5f1c', '/at/5f1c', '/at/5f1c', '', '/at/5f1c']);
});

test('connects without a place that the proxy does not pass on', async () => {
  const script = Object.assign(new Script(), { place: 'https://balancer.test/at/5f1c' });
  Object.defineProperty(script, 'up', { get: () => !script.urls.at(-1).includes('/at/') });
  const { client } = await scripted({}, script);
  assert.deepEqual([client.state.status, script.of('hello').map(({ movable }) => movable)], ['connected', [true, false]]);
});

test('leaves a place whose gateway does not answer the hello', async () => {
  const script = Object.assign(new Script(), { place: 'https://balancer.test/at/5f1c' });
  const { client } = await scripted({}, script);
  Object.defineProperty(script, 'silent', { get: () => script.urls.at(-1).includes('/at/') });
  script.socket.end(1006);
  await pass(45_000);
  assert.deepEqual([client.state.status, script.urls.at(-1)], ['connected', 'wss://one.test/v1/stream']);
});

test("keeps the app's own place at the address of a hint", async () => {
  const { script } = await scripted({ server: 'https://one.test/at/team-7' });
  script.socket.say({ type: 'notice', code: 'going_away', url: 'https://two.test' });
  script.socket.end(4503);
  await pass(100);
  assert.equal(script.urls.at(-1), 'wss://two.test/at/team-7/v1/stream');
});

test('waits a random part of 1, 2, 4 and then 8 s between attempts in an outage', async () => {
  const { client, script } = await scripted();
  const waits = [];
  client.on('state', ({ retryAt }) => retryAt && waits.push(retryAt - Date.now()));
  script.up = false;
  script.socket.end(1006);
  await pass(111_000);
  assert.deepEqual(waits, [500, 1000, 2000, ...Array(27).fill(4000)]);
});

test('ignores frames, fields and users that it does not know', async () => {
  const { client, script } = await scripted();
  const seen = [];
  client.watch(ids.bob, ({ user }) => seen.push(user));
  await settle();
  script.socket.say({ type: 'fromTheFuture', seq: 1 });
  script.socket.say({ type: 'batch', seq: 1, items: [item(ids.carol, 3), { ...item(ids.bob, 10), mood: 'curious' }] });
  assert.deepEqual(seen, [ids.bob]);
});

test('tries the next address of a cluster when one does not answer', async () => {
  const script = new Script();
  script.up = false;
  await scripted({ server: ['https://one.test', 'https://two.test/'] }, script);
  await pass(400);
  assert.deepEqual(script.urls, ['wss://one.test/v1/stream', 'wss://two.test/v1/stream']);
});

test('stays with a node that grows slow, and expects quick answers again after a minute', async () => {
  const { script } = await scripted();
  script.silent = true;
  for (const delay of [2_500, 9_000, 20_000]) {
    await pass(5_000 + delay);
    script.socket.say({ type: 'pong' });
  }
  script.silent = false;
  await pass(60_000);
  assert.equal(script.sockets.length, 1);
  script.silent = true;
  await pass(9_000);
  assert.equal(script.sockets.length, 2);
});

test('leaves a node that sends and does not hear', async () => {
  const { client, script } = await scripted();
  const send = async (times) => {
    for (let i = 0; i < times; i++) {
      script.socket.say({ type: 'batch', seq: 1, items: [] });
      await pass(3_000);
    }
  };
  await send(20);
  script.socket.say({ type: 'pong' });
  script.silent = true;
  await send(7);
  assert.deepEqual([client.state.status, script.sockets.length], ['connected', 1]);
  await send(1);
  assert.equal(script.sockets.length, 2);
});

test('leaves a hung node within ten seconds, and notices a sleep of the machine at once', async () => {
  const { client, script } = await scripted();
  script.silent = true;
  await pass(7_900);
  assert.equal(client.state.status, 'connected');
  await pass(1_500);
  assert.equal(script.sockets.length, 2);
  script.silent = false;
  await pass(15_000);
  assert.equal(client.state.status, 'connected');
  const sockets = script.sockets.length;
  mock.timers.setTime(Date.now() + 3_600_000);
  await pass(50);
  assert.equal(script.sockets.length, sockets + 1, 'an hour later a new connection is made without a wait');
});

test('tells the node of sleep, and wakes without taking its user for active', async () => {
  const { client, script } = await scripted({ present: true });
  client.sleep();
  client.wake();
  client.used();
  await settle();
  assert.deepEqual(script.of('activity').map(({ active, asleep }) => [active, asleep]), [[false, true], [false, undefined], [true, undefined]]);
});

test('publishes the device again when the node has forgotten it', async () => {
  const { client, script } = await scripted({ present: true });
  await client.publish({ source: 'client', availability: 'Busy', activity: 'InACall' });
  await pass(5000);
  script.socket.say({ type: 'error', code: 'no_session', message: '' });
  await settle();
  const [, , again] = script.of('publish');
  assert.deepEqual([again.activity, again.idleMs], ['InACall', 5000]);
});

test('somebody who is watched again before the node has heard of the end is known at once', async () => {
  const { client, script } = await scripted();
  const stop = client.watch(ids.bob, () => {});
  await settle();
  script.socket.say({ type: 'batch', seq: 1, items: [item(ids.bob, 10, 'Busy')] });
  script.answer = () => ({ type: 'pong' });
  client.watch(ids.carol, () => {}); // its answer is on the way, and nothing else is sent until then
  await settle();
  stop();
  await pass(6000); // he no longer lingers
  script.socket.say({ type: 'batch', seq: 2, items: [item(ids.bob, 11, 'Away')] });
  const seen = [];
  client.watch(ids.bob, ({ availability }) => seen.push(availability));
  await settle();
  assert.deepEqual(seen, ['Away']);
});

test('a list that is refused for an hour keeps nobody else from being watched', async () => {
  const { client, script } = await scripted();
  const { answer } = script;
  script.answer = (frame) => (frame.add?.includes(ids.bob) ? { type: 'error', id: frame.id, code: 'enumeration_guard', message: '', retryAfterMs: 3_600_000 } : answer(frame));
  const errors = [];
  client.on('error', ({ code }) => errors.push(code));
  client.watch(ids.bob, () => {});
  await pass(100);
  client.watch(ids.carol, () => {});
  await pass(100);
  assert.deepEqual([errors, script.of('watch').at(-1).add], [['enumeration_guard'], [ids.carol]]);
  script.answer = answer;
  mock.timers.tick(3_600_000);
  await pass(2000);
  assert.ok(script.of('watch').at(-1).add.includes(ids.bob), 'it is tried again when the node has said');
});

test('says at once what cannot work', async () => {
  await assert.rejects(scripted({ server: 'presence' }), { code: 'bad_option' });
  await assert.rejects(scripted({ token: 'text' }), { code: 'bad_option' });
  const { client } = await scripted();
  for (const user of ['', 'name:', 'bob,carol', 'é'.repeat(128), `x/${ids.bob}`]) assert.throws(() => client.watch(user, () => {}), { code: 'bad_id' });
});

// A connected phone that watches Bob. A hello with a state is welcomed with `present`, unless the node is `old`.
async function phone({ old = false, ...options } = {}) {
  const script = new Script();
  Object.defineProperty(script, 'welcome', { get: () => ({ session: 's1', resumed: script.resumes, time: Date.now() * 1000, present: !old && !!script.of('hello').at(-1).availability }) });
  const { client } = await scripted({ present: true, ...options }, script);
  const errors = [];
  client.on('error', ({ code }) => errors.push(code));
  client.watch(ids.bob, () => {});
  await settle();
  script.socket.say({ type: 'batch', seq: 1, items: [item(ids.bob, 1)] });
  await settle();
  script.frames = script.of('hello');
  const said = () => script.frames.splice(1).map(({ type, backgroundMs, source }) => (backgroundMs ? 'farewell' : source ?? type));
  const rests = async () => {
    await settle();
    const timers = mock.method(globalThis, 'setTimeout');
    const sockets = script.sockets.length;
    await pass(60_000);
    assert.deepEqual([client.state.status, client.get(ids.bob).stale, timers.mock.callCount(), script.sockets.length], ['background', true, 0, sockets]);
    assert.ok(script.sockets.every(({ readyState }) => readyState === 3));
    timers.mock.restore();
  };
  return { client, script, errors, said, rests };
}

test('wakes on a new connection while the answer to the background is under way', async () => {
  const { client, script, said } = await phone();
  script.silent = true;
  const left = client.background(3_600_000);
  await settle();
  assert.ok(script.frames.at(-1).sentAt && script.frames.at(-1).backgroundMs === 3_600_000);
  script.silent = false;
  client.wake();
  script.sockets[0].end(1000, 'background');
  await left;
  await settle();
  const { availability, watchList, session } = script.of('hello').at(-1);
  assert.deepEqual([availability, watchList, session, client.state.status], ['Available', [ids.bob], 's1', 'connected']);
  assert.deepEqual(said(), ['farewell', 'hello']);
});

test('opens one socket however often the app comes and goes', async () => {
  const { client, script } = await phone({ present: false });
  for (let i = 0; i < 3; i++) {
    void client.background(1000);
    client.wake();
  }
  await settle();
  assert.deepEqual(script.sockets.map(({ readyState }) => readyState), [3, 1]);
  assert.equal(script.of('activity').length, 0);
});

for (const fault of ['is ignored', 'gets an error', 'is too large']) {
  test(`says again what was in a hello that ${fault}`, async () => {
    const { client, script, rests, errors } = await phone({ old: fault !== 'gets an error' });
    await client.background(1000);
    await rests();
    script.silent = fault === 'is too large';
    client.wake();
    await settle();
    script.silent = false;
    if (fault === 'gets an error') script.socket.say({ type: 'error', code: 'moved', message: '', retryAfterMs: 100 });
    if (fault === 'is too large') script.socket.end(1009);
    await settle();
    assert.deepEqual(script.of('watch').map(({ add }) => add), [[ids.bob]]);
    assert.deepEqual([script.of('publish').length, errors, client.state.status], [1, [], 'connected']);
  });
}

test('tells of the background after earlier publishes, and again after a lost connection', async () => {
  const { client, script, said, rests } = await phone();
  script.silent = true;
  const published = client.publish({ source: 'client', availability: 'Busy', activity: 'Busy' });
  const left = client.background(60_000);
  await settle();
  assert.deepEqual(said(), ['client']);
  script.silent = false;
  script.socket.end(1006);
  await pass(1000);
  await Promise.all([published, left]);
  assert.deepEqual(said(), ['hello', 'client', 'farewell']);
  await rests();
});

test('rests after one attempt to tell a node that is down', async () => {
  const { client, script, errors, rests } = await phone();
  script.up = false;
  script.socket.end(1006);
  await pass(20_100);
  const before = script.sockets.length;
  await client.background(60_000);
  assert.deepEqual([script.sockets.length - before, errors], [1, ['no_answer']]);
  await rests();
});

test('rests when the node does not answer the background', async () => {
  const { client, script, errors, rests } = await phone();
  script.answer = () => ({ type: 'pong' });
  const left = client.background(60_000);
  await pass(10_000);
  await left;
  assert.deepEqual(errors, ['no_answer']);
  await rests();
});

test('in the background, connects only to publish and to sign out', async () => {
  const { client, script, said, rests } = await phone();
  await client.background(60_000);
  client.watch(ids.alice, () => {});
  client.used();
  await rests();
  await client.publish({ source: 'preferred', availability: 'DoNotDisturb' });
  await rests();
  assert.equal(script.of('hello').at(-1).availability, undefined);
  await client.signOut();
  assert.deepEqual(said(), ['farewell', 'hello', 'preferred', 'hello', 'bye']);
});

for (const from of ['the background', 'the way back']) {
  // A phone whose node cannot be reached, and so may still keep it as Away.
  const stranded = async (options) => {
    const p = await phone(options);
    await p.client.background(3_600_000);
    p.script.up = false;
    if (from === 'the way back') p.client.wake();
    await pass(20_000);
    p.said();
    return p;
  };

  test(`a sign-out from ${from} gets past an address that hangs`, async () => {
    const { client, script, said, errors } = await stranded({ server: ['https://one.test', 'https://two.test'] });
    script.up = script.silent = true;
    const signedOut = client.signOut();
    await pass(9000);
    script.silent = false;
    await pass(3000);
    await signedOut;
    assert.deepEqual([said(), errors], [['hello', 'hello', 'bye'], []]);
    assert.equal(script.of('hello').at(-1).availability, undefined);
  });

  test(`a sign-out from ${from} that reaches no node is reported`, async () => {
    const { client, errors } = await stranded();
    await client.signOut();
    assert.deepEqual([errors, client.state.status], [['no_answer'], 'ended']);
  });
}

test('a new state ends the background without the old one', async () => {
  const { client, script, said } = await phone();
  script.resumes = true;
  await client.background(60_000);
  await client.publish({ source: 'client', availability: 'Busy', activity: 'InACall' });
  await settle();
  assert.equal(script.of('hello').at(-1).availability, undefined);
  assert.deepEqual([said(), client.state.status, client.get(ids.bob).stale], [['farewell', 'hello', 'client'], 'connected', undefined]);
});

test('stops asking for a first token in the background', async () => {
  const token = mock.fn(() => Promise.reject(new Error('offline')));
  const { client } = await scripted({ token, present: true });
  await client.background(60_000);
  const calls = token.mock.callCount();
  await pass(60_000);
  assert.deepEqual([client.state.status, token.mock.callCount()], ['background', calls]);
  token.mock.mockImplementation(() => tokenFor(3600));
  client.wake();
  await pass(100);
  assert.equal(client.state.status, 'connected');
});
