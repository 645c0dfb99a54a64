// A client that nobody looks at, against a scripted node with a clock of its own.
import assert from 'node:assert/strict';
import { afterEach, beforeEach, mock, test } from 'node:test';
import { watchCurrent } from '../dist/display.js';
import { watchGroup } from '../dist/groups.js';
import { bundle } from './browser.mjs';
import { ids } from './node.mjs';
import { item, pass, Script, scripted, settle, tokenFor } from './script.mjs';

// The package does not export these classes.
const parts = await bundle(
  ['hub', 'servers', 'tokens', 'clock'].map((name) => `export * from './src/${name}.ts';`).join(''),
);
const { Hub, Servers, Tokens, Clock } = await import(`data:text/javascript,${encodeURIComponent(parts)}`);

beforeEach(() => {
  mock.timers.enable({ apis: ['setTimeout', 'Date'], now: 1_800_000_000_000 });
  mock.method(Math, 'random', () => 0.5);
  mock.method(globalThis, 'fetch', () => Promise.reject(new Error('the scripted node has no HTTP')));
  mock.method(console, 'warn', () => {});
});
afterEach(() => {
  mock.restoreAll();
  mock.timers.reset();
});

const REST = { type: 'pong', pingAfterMs: 27_000 };
const draw = () => {};
const isQuiet = (script) => !!script.of('ping').at(-1)?.quiet;

function quietNode() {
  const script = new Script();
  Object.assign(script.welcome, { lazyAcks: true, pingAfterMs: 5000, idlePingAfterMs: 15_000 });
  script.pong = REST; // also for a ping that is not quiet, as when it crosses a pong
  return script;
}

/** Returns a client that has just had the pong to its first quiet ping. */
async function quietClient(options) {
  const { client, script } = await scripted(options, quietNode());
  client.watch(ids.bob, draw, { quiet: true });
  client.setHidden(true);
  await pass(5000);
  assert.ok(isQuiet(script));
  script.frames = [];
  return { client, script };
}

test('a glance away costs no frame; a longer one is quiet, and looking again is told at once', async () => {
  const { client, script } = await scripted({}, quietNode());
  client.setHidden(true);
  await pass(4000);
  client.setHidden(false);
  client.setHidden(true);
  await pass(4900);
  assert.deepEqual(script.of('ping'), []);
  await pass(100);
  assert.ok(isQuiet(script));
  client.setHidden(false);
  await settle();
  assert.ok(!isQuiet(script));
  await pass(5000);
  assert.equal(script.of('ping').length, 3, 'a client that looks ignores pingAfterMs');
});

for (const [name, follow] of Object.entries({
  'a watch': (client, options) => client.watch(ids.carol, draw, options),
  watchCurrent: (client, options) => watchCurrent(client, [ids.carol], draw, options),
  'a listener': (client, options) => client.on('presence', () => {}, options),
  'a group': (client, options) => {
    const watch = watchGroup(client, '*', {}, draw, options);
    return () => watch.close();
  },
})) {
  test(`${name} keeps the client prompt while it lasts, unless it is quiet`, async () => {
    const { client, script } = await quietClient();
    follow(client, { quiet: true });
    await settle();
    assert.deepEqual(script.of('ping'), []);
    const end = follow(client);
    await settle();
    assert.equal(script.of('ping').length, 1);
    await pass(20_000);
    assert.ok(!script.of('ping').some(({ quiet }) => quiet));
    end();
    await pass(5000);
    assert.ok(isQuiet(script));
  });
}

test('neither a watch of nobody nor the notices of changes keep the client prompt', async () => {
  const script = quietNode();
  script.welcome.user = ids.alice;
  const { client } = await scripted({ changeNotices: true }, script);
  client.watch([], draw);
  client.on('changed', draw);
  client.setHidden(true);
  await pass(5000);
  assert.ok(isQuiet(script));
});

test('while pongs come it sends no ping, acknowledges at once, and marks nothing as stale', async () => {
  const { client, script } = await quietClient();
  for (let seq = 1; seq <= 8; seq++) {
    await pass(25_000);
    script.socket.say({ type: 'batch', seq, items: [item(ids.bob, seq)] });
    script.socket.say(REST);
    await settle();
    assert.equal(script.of('ack').at(-1).seq, seq);
  }
  await pass(26_000);
  assert.deepEqual([script.of('ping'), script.sockets.length, client.get(ids.bob).stale], [[], 1, undefined]);
});

test('the last pong decides how long it rests, up to 30 s', async () => {
  for (const [pingAfterMs, wait] of [
    [undefined, 15_000],
    [27_000, 27_000],
    [3_600_000, 30_000],
  ]) {
    const { client, script } = await quietClient();
    script.socket.say({ type: 'pong', pingAfterMs });
    await pass(wait - 100);
    assert.deepEqual(script.of('ping'), []);
    await pass(100);
    assert.ok(isQuiet(script));
    client.close();
  }
});

test('it leaves a hung node after 30 s although chained timers are throttled, and is quiet before it publishes', async () => {
  // Chromium's rule for a hidden page.
  const plain = setTimeout;
  let depth = 0;
  mock.method(globalThis, 'setTimeout', (run, ms) => {
    const level = depth + 1;
    const nested = () => {
      depth = level;
      run();
      depth = 0;
    };
    return plain(nested, level >= 5 ? Math.max(ms, 60_000) : ms);
  });
  const { client, script } = await quietClient({ present: true });
  script.silent = true;
  depth = 5; // the app calls from an interval
  client.retry();
  depth = 0;
  await pass(29_900);
  assert.equal(client.state.status, 'connected');
  await pass(100);
  assert.equal(client.state.status, 'waiting');
  script.silent = false;
  script.frames = [];
  await pass(1000);
  assert.deepEqual(
    script.frames.map(({ type, quiet }) => (quiet ? 'quiet' : type)),
    ['hello', 'quiet', 'watch', 'publish'],
  );
});

test('who looks again leaves a node that has hung meanwhile after 3 s', async () => {
  const { client, script } = await quietClient();
  script.silent = true;
  await pass(10_000);
  client.setHidden(false);
  await pass(3000);
  assert.equal(client.state.status, 'waiting');
});

/** Returns a hub that is prompt only for its tab `b`. */
async function twoTabs() {
  const script = quietNode();
  script.pong = { type: 'pong' };
  const options = {
    servers: new Servers('https://one.test'),
    tokens: new Tokens(() => tokenFor(3600)),
    clock: new Clock(),
    endpoint: 'tabs',
    device: 'Web',
    WebSocket: script.WebSocket,
  };
  const hub = new Hub(options, { usedAt: Date.now() }, () => {});
  hub.take({ tab: 'a', do: 'hidden', hidden: true, quiet: true });
  hub.take({ tab: 'b', do: 'hidden', hidden: true, quiet: false });
  await pass(20_000);
  assert.deepEqual([script.of('ping').length, isQuiet(script)], [1, false]);
  return { hub, script };
}

for (const [name, { leave, comeBack }] of Object.entries({
  'is closed': { leave: (hub) => hub.gone('b'), comeBack: { tab: 'c', do: 'ping' } },
  'is frozen': {
    leave: (hub) => hub.take({ tab: 'b', do: 'awake', awake: false }),
    comeBack: { tab: 'b', do: 'awake', awake: true },
  },
  'stops without a word': {
    leave: async (hub) => {
      await pass(130_000);
      hub.take({ tab: 'a', do: 'ping' });
    },
    comeBack: { tab: 'b', do: 'ping' },
  },
})) {
  test(`the tabs go quiet when the prompt one ${name}, until such a tab runs again`, async () => {
    const { hub, script } = await twoTabs();
    await leave(hub);
    await pass(5000);
    assert.ok(isQuiet(script));
    hub.take(comeBack);
    await settle();
    assert.ok(!isQuiet(script));
  });
}

test('a sleeping tab that has not asked is not quiet', async () => {
  const { hub, script } = await twoTabs();
  hub.gone('a');
  hub.take({ tab: 'b', do: 'awake', awake: false });
  await pass(20_000);
  assert.ok(!isQuiet(script));
});
