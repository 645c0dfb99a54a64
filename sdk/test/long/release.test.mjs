// Today's SDK beside that of release 0.2.0, in which a client could change its user.
import assert from 'node:assert/strict';
import { browserTest } from '../browser.mjs';
import { until } from '../node.mjs';
import { RELEASED, startAppWith } from '../released.mjs';

browserTest('tabs are neither blocked nor taken over by a tab with the SDK of release 0.2.0', async (t) => {
  const { app, context, notes } = await startAppWith(t, 'cb9ce71');
  const old = await app.open(context, app.token('frank'), RELEASED);
  await old.reaches('connected');
  const fresh = await app.open(context, app.token('frank'));
  assert.notEqual((await fresh.reaches('connected')).endpoint, (await old.state()).endpoint);
  await old.give(app.token('grace'));
  await old.expire();
  await until(async () => (await old.state()).userName === 'grace');
  await fresh.page.evaluate(() => client.publish({ source: 'note', note: 'by frank' }));
  await old.page.evaluate(() => client.signOut());
  assert.deepEqual(await notes('frank', 'grace'), ['by frank', undefined]);
  await old.signIn(app.token('frank'), RELEASED);
  await old.reaches('connected');
  assert.deepEqual([(await fresh.state()).status, fresh.page.sockets], ['connected', 1]);
});
