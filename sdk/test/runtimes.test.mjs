// The client outside a plain page: with Node's WebSocket, under React Native's globals, and inside Vue's proxies.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import vm from 'node:vm';
import { freePorts } from '../../test/e2e/ports.mjs';
import { Directory } from '../dist/directory.js';
import { watchGroup } from '../dist/groups.js';
import { connect } from '../dist/index.js';
import { Schedule } from '../dist/schedule.js';
import { until } from './node.mjs';
import { Script, scripted, settle, tokenFor } from './script.mjs';

test("with Node's WebSocket a refused connection fails without a timeout, and the warning names the cause", async (t) => {
  const { mock: warn } = t.mock.method(console, 'warn', () => {});
  const [port] = await freePorts(1);
  const client = connect({ server: `http://127.0.0.1:${port}`, token: () => tokenFor(3600) });
  t.after(() => client.close());
  await until(() => warn.callCount());
  assert.equal(client.state.error.closeCode, 1006);
  assert.match(warn.calls[0].arguments[0], /cannot be reached \(connect ECONNREFUSED/);
  await assert.rejects(client.api.settings(), /ECONNREFUSED/);
});

test('under the globals of React Native it connects as a phone, reads, and knows its user', async (t) => {
  const script = new Script();
  const module = {};
  const context = vm.createContext({
    ...{
      module,
      setTimeout,
      clearTimeout,
      clearInterval,
      queueMicrotask,
      performance,
      AbortController,
      URL,
      atob,
      TextEncoder,
    },
    console: { warn() {} },
    fetch: () => Promise.resolve(Response.json({ items: ['read'] })),
    WebSocket: script.WebSocket,
    navigator: { product: 'ReactNative' },
    process: { env: {} },
  });
  vm.runInContext(
    `window = globalThis; ${readFileSync(new URL('../dist/cjs/index.js', import.meta.url), 'utf8')}`,
    context,
  );
  let sub = 'zoë 100%';
  const token = () => `h.${Buffer.from(JSON.stringify({ sub })).toString('base64url')}.s`;
  const client = module.exports.connect({ server: 'https://one.test', token });
  t.after(() => client.close());
  await settle();
  assert.deepEqual([client.state.status, script.of('hello')[0].device], ['connected', 'Mobile']);
  assert.deepEqual([...(await client.api.read([42]))], ['read']);
  sub = 'another';
  client.tokenChanged();
  await settle();
  assert.equal(client.state.status, 'ended');
});

test("the objects that an app holds work inside Vue's ref", async (t) => {
  // Vue's rule for what it wraps.
  const plain = (value) => Object.prototype.toString.call(value) === '[object Object]';
  const reactive = (value) =>
    plain(value) ? new Proxy(value, { get: (...args) => reactive(Reflect.get(...args)) }) : value;
  t.mock.method(globalThis, 'fetch', () => Promise.resolve(Response.json({})));
  const { client } = await scripted();
  const { api } = client;
  const group = watchGroup(client, '*', {}, () => {});
  const store = reactive({ client, api, group, directory: new Directory(api), schedule: new Schedule(api) });
  await Promise.all([store.api.settings(), store.directory.me(), store.schedule.workingHours()]);
  store.group.close();
  store.client.close();
});
