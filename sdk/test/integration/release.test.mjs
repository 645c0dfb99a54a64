// Today's SDK beside that of the last release, in one browser.
import assert from 'node:assert/strict';
import { browserTest } from '../browser.mjs';
import { RELEASED, startAppWith } from '../released.mjs';

const publish = (tab, note) => tab.page.evaluate((text) => client.publish({ source: 'note', note: text }), note);

browserTest('tabs are neither blocked nor taken over by a tab with the SDK of the last release', async (t) => {
  const { app, context, notes } = await startAppWith(t, 'last');
  const old = await app.open(context, app.token('frank'), RELEASED);
  await old.reaches('connected');
  const fresh = await app.open(context, app.token('frank'));
  await publish(fresh, 'beside the old tab');
  assert.deepEqual(await notes('frank'), ['beside the old tab']);

  await old.give(app.token('grace'));
  await old.expire();
  await old.reaches('ended');
  await publish(fresh, 'after the old tab');
  assert.deepEqual(await notes('frank', 'grace'), ['after the old tab', undefined]);

  await old.signIn(app.token('frank'), RELEASED);
  await publish(old, 'by the old tab');
  assert.deepEqual(await notes('frank'), ['by the old tab']);
  assert.deepEqual([(await fresh.state()).status, fresh.page.sockets], ['connected', 1]);
});
