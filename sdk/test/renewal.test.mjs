// Stale, refused and changed tokens, and what a client restores after a reconnect, against a scripted node.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { pass, Script, scripted, settle, tokenFor } from './script.mjs';

beforeEach(() => {
  mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 1_800_000_000_000 });
  mock.method(Math, 'random', () => 0.5);
  mock.method(globalThis, 'fetch', () => Promise.resolve(new Response('', { status: 404 })));
  mock.method(console, 'warn', () => {});
});
afterEach(() => {
  mock.timers.reset();
  mock.restoreAll();
});

const note = { source: 'note', note: 'x' };
const own = (claims) => `h.${btoa(JSON.stringify({ sub: 7, exp: Date.now() / 1000 + 3600, ...claims }))}.s`;
const expired = { code: 'token_expired', message: 'The token has expired.' };
const revoked = { code: 'token_invalid', message: 'An operator has revoked the token.' };
const invalid = { code: 'token_invalid', message: 'The token is not valid for this service.' };

test('a stale token never ends a client, and the errors name the cause', async () => {
  for (const [refusal, seconds] of [
    [expired, 3600],
    [revoked, 3600],
    [invalid, -3600],
  ]) {
    const script = Object.assign(new Script(), { refusal });
    const token = mock.fn(() => tokenFor(seconds));
    const { client } = await scripted({ token }, script);
    const cause = new RegExp(`${refusal.message.slice(0, -1)}.*${refusal.code}`);
    const published = assert.rejects(client.publish(note), { code: 'no_answer', message: cause });
    await pass(60_000);
    await published;
    assert.deepEqual([client.state.status, client.state.error.code], ['waiting', refusal.code]);
    assert.equal(token.mock.callCount(), 8);
    script.refusal = undefined;
    client.tokenChanged();
    await pass(100);
    assert.equal(client.state.status, 'connected');
    client.close();
  }
});

test('withdrawals in a row do not lengthen the wait', async () => {
  const { client, script } = await scripted({ token: () => own() });
  for (let i = 0; i < 8; i++) {
    script.socket.say({ type: 'error', ...revoked });
    script.socket.end(4401, revoked.code);
    await pass(1100);
    assert.equal(client.state.status, 'connected');
  }
  client.close();
});

test('a client stays at a node that only wants a new token', async () => {
  const { client, script } = await scripted({ server: ['https://one.test', 'https://two.test'], token: () => own() });
  const { server } = client.state;
  script.socket.say({ type: 'error', ...revoked });
  script.socket.end(4401, revoked.code);
  await pass(1100);
  assert.deepEqual([client.state.status, client.state.server], ['connected', server]);
  client.close();
});

test('a token that was never right ends the client at the third refusal', async () => {
  const { client } = await scripted({ token: () => own() }, Object.assign(new Script(), { refusal: invalid }));
  await pass(2000);
  assert.equal(client.state.status, 'ended');
  assert.match(client.state.error.message, /not valid for this service; .*token explain/);
});

test('renewal keeps a calm pace, whether token() repeats its token or gives equally old ones', async () => {
  for (const step of [0, 1]) {
    let n = 0;
    const exp = Date.now() / 1000 - 30;
    const token = mock.fn(() => own({ exp, jti: (n += step) }));
    const { client, script } = await scripted({ token });
    const { answer } = script;
    const warn = () => script.socket.say({ type: 'notice', code: 'token_expiring', afterMs: 30_000 });
    script.answer = (frame) => {
      if (frame.type === 'token') warn();
      return answer(frame);
    };
    warn();
    await pass(29_000);
    assert.deepEqual([token.mock.callCount(), script.of('token').length], [4, 3 * step]);
    client.close();
  }
});

test('a publish without a first token fails after 20 s, and is not sent later', async () => {
  let token;
  const { client, script } = await scripted({ token: () => token ?? Promise.reject(new Error('backend down')) });
  const published = assert.rejects(client.publish(note), { message: /backend down \(no_token\)/ });
  await pass(20_000);
  await published;
  token = tokenFor(3600);
  await pass(30_000);
  assert.deepEqual([client.state.status, script.of('publish')], ['connected', []]);
});

test('tokenChanged gives the newest token to the connection, also if token() is slow or fails at first', async () => {
  let give = () => own();
  const { client, script } = await scripted({ token: () => give() });
  const [first, second] = ['1', '2'].map((user) => own({ sees: { users: [user] } }));
  give = () => new Promise((resolve) => setTimeout(resolve, 100, first));
  client.tokenChanged();
  give = () => second;
  client.tokenChanged();
  await pass(200);
  give = () => Promise.reject(new Error('backend down'));
  client.tokenChanged();
  await settle();
  give = () => first;
  await pass(600);
  assert.deepEqual(
    script.of('token').map(({ token }) => token),
    [second, first],
  );
  assert.deepEqual([script.sockets.length, fetch.mock.callCount()], [1, 0]);
});

test('a token that the node reports for another user ends the client', async () => {
  let workspace = 'acme';
  const { client, script } = await scripted({ token: () => own({ workspace }) });
  workspace = 'globex';
  script.answer = ({ id }) => ({ type: 'error', id, code: 'forbidden', message: "the token is another user's" });
  script.socket.say({ type: 'notice', code: 'token_expiring' });
  await pass(100);
  assert.deepEqual([client.state.status, client.state.error.code], ['ended', 'no_token']);
});

test('a WebSocket constructor that throws is a failed attempt', async () => {
  const script = new Script();
  function Picky(url) {
    if (url.startsWith('ws:')) throw new Error('insecure');
    return new script.WebSocket(url);
  }
  const { client } = await scripted({ server: ['http://one.test', 'https://two.test'], WebSocket: Picky }, script);
  assert.match(client.state.error.message, /one.test: insecure/);
  client.retry();
  await settle();
  assert.equal(client.state.status, 'connected');
});

test("a socket's error is one failed attempt, whether or not a close event follows", async () => {
  for (const code of [undefined, 1011]) {
    const { client, script } = await scripted();
    const failures = [];
    client.on('state', ({ status, error }) => status === 'waiting' && failures.push(error.closeCode));
    const { socket } = script;
    socket.onerror();
    if (code) socket.end(code);
    await pass(1000);
    socket.onerror(); // must not end the next connection
    await pass(1000);
    assert.deepEqual([failures, client.state.status], [[code ?? 1006], 'connected']);
  }
});

test('sleep and wake survive a reconnect', async () => {
  const { client, script } = await scripted({ present: true });
  const after = async (resumed, meanwhile) => {
    script.welcome.resumed = resumed;
    script.socket.end(4503);
    const before = script.frames.length;
    meanwhile();
    await pass(3000);
    const frames = script.frames.slice(before).filter(({ type }) => type === 'activity' || type === 'publish');
    return frames.map(({ type, asleep }) => (asleep ? 'asleep' : type));
  };
  assert.deepEqual(await after(true, () => client.sleep()), ['asleep']);
  assert.deepEqual(await after(false, () => {}), ['asleep']);
  assert.deepEqual((await after(true, () => client.wake())).sort(), ['activity', 'publish']);
});

test('a client that sleeps before its first token is not shown as present', async () => {
  const { client, script } = await scripted({
    present: true,
    token: () => new Promise((resolve) => setTimeout(resolve, 100, tokenFor(3600))),
  });
  client.sleep();
  await pass(300);
  assert.deepEqual([client.state.status, script.of('publish')], ['connected', []]);
  client.wake();
  await settle();
  assert.equal(script.of('publish').length, 1);
});
