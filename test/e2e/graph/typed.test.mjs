// Reads and writes presence through npm @microsoft/msgraph-sdk, Microsoft's client with typed requests, unmodified: it turns
// what a node answers into durations, dates and enumerations, and its own errors.
import { AllowedHostsValidator, BaseBearerTokenAuthenticationProvider, Duration } from '@microsoft/kiota-abstractions';
import { createGraphServiceClient, GraphRequestAdapter } from '@microsoft/msgraph-sdk';
import '@microsoft/msgraph-sdk-users';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';

import { Node } from './node.mjs';

const sessionId = '22553876-f5ab-4529-bffb-cfe50aa89f87';
const alice = 'a11ce000-6c1f-4f0e-a9be-000000000001';
let node, own, others, app;

before(async () => {
  node = await Node.start();
  [own, others, app] = await Promise.all([['--user', 'alice'], ['--user', 'bob'], ['--app']].map(async (who) => {
    const token = await node.token(...who);
    const adapter = new GraphRequestAdapter(new BaseBearerTokenAuthenticationProvider({
      getAuthorizationToken: async () => token, getAllowedHostsValidator: () => new AllowedHostsValidator(),
    }));
    adapter.baseUrl = `${node.url}/v1.0`;
    return createGraphServiceClient(adapter);
  }));
});

after(() => node?.stop());

const pair = (p) => `${p.availability}/${p.activity}`;

test('a session with a duration, set by the user and by an application', async () => {
  await own.me.presence.setPresence.post({
    sessionId, availability: 'Busy', activity: 'InACall', expirationDuration: new Duration({ hours: 1 }),
  });
  const seen = await others.users.byUserId(alice).presence.get();
  assert.equal(pair(seen), 'Busy/InACall');
  assert.equal(seen.id, alice);
  await own.me.presence.clearPresence.post({ sessionId });
  await app.users.byUserId(alice).presence.setPresence.post({
    sessionId, availability: 'Available', activity: 'Available', expirationDuration: new Duration({ minutes: 90 }),
  });
  assert.equal(pair(await own.me.presence.get()), 'Available/Available');
});

test('a preferred presence', async () => {
  await own.me.presence.setUserPreferredPresence.post({
    availability: 'DoNotDisturb', activity: 'DoNotDisturb', expirationDuration: new Duration({ days: 1 }),
  });
  assert.equal(pair(await others.users.byUserId(alice).presence.get()), 'DoNotDisturb/DoNotDisturb');
  await own.me.presence.clearUserPreferredPresence.post();
  assert.equal(pair(await own.me.presence.get()), 'Available/Available');
});

test('a status message and a work location', async () => {
  const began = Date.now();
  await own.me.presence.setStatusMessage.post({
    statusMessage: {
      message: { content: 'In the workshop', contentType: 'text' },
      expiryDateTime: { dateTime: '2099-12-31T17:00:00', timeZone: 'Pacific Standard Time' },
    },
  });
  await own.me.presence.setManualLocation.post({ workLocationType: 'office', placeId: 'hq-3' });
  const { statusMessage, workLocation } = await own.me.presence.get();
  assert.deepEqual(statusMessage.message, { content: 'In the workshop', contentType: 'text' });
  assert.deepEqual(statusMessage.expiryDateTime, { dateTime: '2100-01-01T01:00:00.0000000', timeZone: 'UTC' });
  assert.ok(Math.abs(statusMessage.publishedDateTime - began) < 60_000, `${statusMessage.publishedDateTime}`);
  assert.deepEqual(workLocation, { workLocationType: 'office', source: 'manual', placeId: 'hq-3' });
});

test('a refusal is the client\'s own error', async () => {
  await assert.rejects(own.me.presence.setPresence.post({ sessionId, availability: 'Busy', activity: 'InAMeeting' }), (err) => {
    assert.equal(err.responseStatusCode, 400);
    assert.equal(err.errorEscaped.code, 'BadRequest');
    assert.match(err.message, /^activity: /);
    assert.ok(err.errorEscaped.innerError.requestId);
    return true;
  });
});
