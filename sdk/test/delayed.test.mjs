// A running node behind a proxy that delays one write until a later one has been acknowledged.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { createConnection } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { Api, connect } from '../dist/index.js';
import { ids, Node } from './node.mjs';

let node;
before(async () => (node = await Node.start()));
after(() => node?.stop());

/**
 * Starts a proxy. After `delay()` it holds the next write and cuts off the client that sent it. The promise gives a function
 * that delivers the write and waits for the node's answer.
 */
async function slowProxy(t, login) {
  const { hostname, port } = new URL(node.url);
  const sockets = [];
  let hold;
  const take = (socket, release) => {
    hold(release);
    hold = undefined;
    socket.destroy();
  };
  const server = createServer(async (req, res) => {
    const body = await buffer(req);
    const forward = async () => (await once(request(node.url + req.url, { method: req.method, headers: req.headers }).end(body), 'response'))[0];
    if (hold && req.method !== 'GET') return take(req.socket, async () => buffer(await forward()));
    const answer = await forward();
    answer.pipe(res.writeHead(answer.statusCode, answer.headers));
  });
  server.on('upgrade', (req, socket) => {
    const upstream = createConnection(port, hostname);
    for (const end of [socket, upstream]) sockets.push(end.on('error', () => {}));
    upstream.write(`GET ${req.url} HTTP/1.1\r\n${Object.entries(req.headers).map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`);
    upstream.on('data', (data) => socket.write(data));
    socket.on('data', (data) => (hold ? take(socket, () => (upstream.write(data), once(upstream, 'data'))) : upstream.write(data)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    sockets.forEach((socket) => socket.destroy());
    server.close().closeAllConnections();
  });
  const token = await node.token('--user', login);
  const options = { server: `http://127.0.0.1:${server.address().port}`, token: () => token };
  return { options, delay: () => new Promise((resolve) => (hold = resolve)) };
}

const note = (text) => ({ source: 'note', note: text });
const noteOf = async (options, user) => (await new Api(options).read([user]))[0].note?.content;

test('a delayed frame does not replace a later write', async (t) => {
  const { options, delay } = await slowProxy(t, 'alice');
  const first = connect(options);
  t.after(() => first.close());
  await first.publish(note('first'));
  const held = delay();
  const earlier = assert.rejects(first.publish(note('earlier')), { code: 'ended' });
  const release = await held;
  first.close();
  await earlier;
  const second = connect(options);
  t.after(() => second.close());
  await second.publish(note('later'));
  await release();
  assert.equal(await noteOf(options, ids.alice), 'later');
});

test('the delayed first request of an Api does not replace its next one', async (t) => {
  const { options, delay } = await slowProxy(t, 'bob');
  const api = new Api(options);
  const held = delay();
  await assert.rejects(api.unblock(ids.carol), { code: 'no_answer' });
  await api.block(ids.carol);
  await (await held)();
  assert.deepEqual(await api.blocked(), [ids.carol]);
});

test('a delayed request does not replace a later frame of the same client', async (t) => {
  const { options, delay } = await slowProxy(t, 'carol');
  const client = connect(options);
  t.after(() => client.close());
  await client.publish(note('first'));
  const held = delay();
  await assert.rejects(client.api.publish(note('earlier')), { code: 'no_answer' });
  await client.publish(note('later'));
  await (await held)();
  assert.equal(await noteOf(options, ids.carol), 'later');
});
