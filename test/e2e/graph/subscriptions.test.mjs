// Change notifications through npm @microsoft/microsoft-graph-client, unmodified: a service subscribes, is told, and reads
// what it was told of.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, before, test } from 'node:test';

import { connect } from './client.mjs';
import { Node } from './node.mjs';

const bob = 'b0b00000-6c1f-4f0e-a9be-000000000002';
let node, service, client, user;

/** The service that is told: it takes what comes, but for the calls that it is to refuse. */
class Service {
  refuse = 0;
  refused = 0;
  #told = [];
  #waiting = [];

  async start() {
    this.server = createServer(async (request, answer) => {
      const token = new URL(request.url, 'http://service').searchParams.get('validationToken');
      if (request.url.startsWith('/nobody')) return answer.writeHead(404).end();
      if (token) return answer.setHeader('Content-Type', 'text/plain').end(token);
      let body = '';
      for await (const piece of request) body += piece;
      if (this.refuse > 0) {
        this.refuse--;
        this.refused++;
        return answer.writeHead(503).end();
      }
      answer.writeHead(202).end();
      for (const one of JSON.parse(body).value) (this.#waiting.shift() ?? ((n) => this.#told.push(n)))(one);
    }).listen(0, '127.0.0.1');
    await once(this.server, 'listening');
    this.url = `http://127.0.0.1:${this.server.address().port}`;
  }

  /** The next notification. */
  next() {
    return this.#told.length > 0 ? Promise.resolve(this.#told.shift()) : new Promise((resolve) => this.#waiting.push(resolve));
  }
}

before(async () => {
  service = new Service();
  await service.start();
  node = await Node.start();
  [client, user] = (await Promise.all([node.token('--user', 'alice'), node.token('--user', 'bob')])).map((token) => connect(node.url, token));
});

after(async () => {
  await node?.stop();
  service?.server?.close();
});

const soon = (minutes) => new Date(Date.now() + minutes * 60_000).toISOString();
const become = (availability, activity) => user.api('/me/presence/setPresence').post({ sessionId: 'pc', availability, activity });

test('subscribe, be told, read, renew, end', { timeout: 60_000 }, async () => {
  const made = await client.api('/subscriptions').post({
    changeType: 'updated', resource: `/communications/presences/${bob}`, notificationUrl: `${service.url}/presence`,
    clientState: 'a secret', expirationDateTime: soon(30),
  });
  await become('Busy', 'InACall');
  const told = await service.next();
  assert.equal(told.subscriptionId, made.id);
  assert.equal(told.clientState, 'a secret');
  assert.equal(told.changeType, 'updated');
  const { availability, activity } = await client.api(told.resourceData['@odata.id']).get();
  assert.deepEqual([availability, activity], ['Busy', 'InACall']);

  service.refuse = 1; // and is told again
  await become('Away', 'Away');
  const again = await service.next();
  assert.equal(service.refused, 1);
  assert.equal((await client.api(again.resource).get()).availability, 'Away');

  const renewed = await client.api(`/subscriptions/${made.id}`).patch({ expirationDateTime: soon(50) });
  assert.ok(Date.parse(renewed.expirationDateTime) > Date.parse(made.expirationDateTime));
  assert.deepEqual((await client.api('/subscriptions').get()).value.map((one) => one.id), [made.id]);
  await client.api(`/subscriptions/${made.id}`).delete();
  await assert.rejects(client.api(`/subscriptions/${made.id}`).get(), { statusCode: 404 });
});

test('an address that does not confirm is refused in the client\'s own error', async () => {
  await assert.rejects(client.api('/subscriptions').post({
    changeType: 'updated', resource: `/communications/presences/${bob}`, notificationUrl: `${service.url}/nobody`,
    expirationDateTime: soon(30),
  }), (err) => {
    assert.equal(err.statusCode, 400);
    assert.match(err.message, /validat/i);
    return true;
  });
});
