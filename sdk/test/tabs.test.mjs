// Tabs of one person in one browser, against a running node.
import assert from 'node:assert/strict';
import { after, before } from 'node:test';
import { Api } from '../dist/index.js';
import { browserTest as test, openPage, site } from './browser.mjs';
import { ids, setGrace, until } from './node.mjs';

const page = `<!doctype html><title>tab</title><link rel="icon" href="data:,"><script type="module">
  import { connect } from '/dist/index.js';
  import { everybody, watchGroup } from '/dist/groups.js';
  const query = new URLSearchParams(location.search);
  const token = () => fetch(query.get('node') + '/dev/token?user=' + query.get('user'));
  window.client = connect({ server: query.get('node'), token });
  window.seen = [];
  const watched = query.get('watch').split(' ');
  // After a change of the leader, the unchanged states of the others come again.
  client.watch(watched, ({ user, activity }) => user === watched[0] && seen.push(activity));
  window.watchEverybody = () => watchGroup(client, everybody, { size: 200 }, (view) => (window.view = view));
</script>`;

let at;
let bob;
before(async () => {
  at = await site({ '/': page });
  await setGrace(at.node, 'PT5S');
  bob = new Api({ server: at.node.url, token: () => at.node.token('--user', 'bob') });
});
after(() => at?.close());

const show = (activity) => bob.publish({ source: 'app', key: 'tests', availability: activity === 'Presenting' ? 'DoNotDisturb' : 'Busy', activity });
const last = (tab) => tab.evaluate(() => seen.at(-1));
const open = (context, user = 'alice', watch = ids.bob) => openPage(context, `${at.origin}/?${new URLSearchParams({ node: at.node.url, user, watch })}`);
const connected = (tab) => until(() => tab.evaluate(() => client.state.status === 'connected'));

test('one tab connects for all, and another goes on at once when it is closed or crashes', async () => {
  const context = await at.browser.newContext();
  const tabs = [];
  for (let i = 0; i < 4; i++) {
    tabs.push(await open(context, 'alice', i === 3 ? `${ids.bob} ${ids.carol}` : ids.bob));
    await connected(tabs[i]);
  }
  assert.deepEqual(tabs.map(({ sockets }) => sockets), [1, 0, 0, 0]);
  await show('InACall');
  for (const tab of tabs) await until(async () => (await last(tab)) === 'InACall');

  await tabs[2].evaluate(() => client.publish({ source: 'note', note: 'from a tab without a connection' }));
  const [alice] = await bob.read([ids.alice]);
  assert.deepEqual([alice.note.content, alice.availability], ['from a tab without a connection', 'Available']);

  const sent = [];
  tabs.forEach((tab) => tab.on('websocket', (socket) => socket.on('framesent', ({ payload }) => sent.push(JSON.parse(payload)))));
  await tabs.shift().close();
  await until(() => sent.length);
  assert.ok(sent[0].session, 'the hello says that the tabs have states');
  await show('Presenting');
  for (const tab of tabs) await until(async () => (await last(tab)) === 'Presenting');

  const leader = tabs.splice(tabs.findIndex(({ sockets }) => sockets), 1)[0];
  leader.goto('chrome://crash').catch(() => {});
  await until(() => tabs.some(({ sockets }) => sockets));
  await show('InAConferenceCall');
  for (const tab of tabs) await until(async () => (await last(tab)) === 'InAConferenceCall');
  assert.equal((await bob.read([ids.alice]))[0].availability, 'Available', 'nobody saw her go');
  assert.deepEqual(tabs.flatMap(({ problems }) => problems), []);
  await context.close();
});

test('a tab that is frozen hands over; the last one tells the node, and is back when it runs again', async () => {
  const context = await at.browser.newContext();
  const [first, second] = [await open(context, 'carol'), await open(context, 'carol')];
  await Promise.all([connected(first), connected(second)]);
  await first.evaluate(() => document.dispatchEvent(new Event('freeze'))); // headless it freezes none
  await until(() => second.sockets === 1);
  await connected(second);
  const frames = [];
  await first.evaluate(() => document.dispatchEvent(new Event('resume')));
  await show('Presenting');
  await until(async () => (await last(first)) === 'Presenting');
  assert.equal(first.sockets, 1, 'it comes back as one of the others');
  await first.close();
  // The leader learns that a tab is gone from that tab's lock. Only its own lock and the hub's must remain.
  await until(() => second.evaluate(async () => {
    const { held, pending } = await navigator.locks.query();
    return held.length === 2 && !pending.length;
  }));
  await until(async () => (await bob.read([ids.carol]))[0].availability === 'Available');
  second.on('websocket', () => frames.push('again'));
  await second.evaluate(() => document.dispatchEvent(new Event('freeze')));
  await until(async () => (await bob.read([ids.carol]))[0].availability === 'Offline', 20_000);
  await second.evaluate(() => document.dispatchEvent(new Event('resume')));
  await until(async () => (await bob.read([ids.carol]))[0].availability === 'Available');
  assert.deepEqual(frames, [], 'the connection has stayed');
  await context.close();
});

test('tabs are in the background only when none of them is in use, also after a change of the leader', async () => {
  const context = await at.browser.newContext();
  const tabs = [];
  for (let i = 0; i < 3; i++) {
    tabs.push(await open(context, 'carol'));
    await connected(tabs[i]);
  }
  const [leader, pocketed, used] = tabs;
  const carolIs = (availability) => until(async () => (await bob.read([ids.carol]))[0].availability === availability);
  const rests = (tab) => until(() => tab.evaluate(() => client.state.status === 'background'));
  await carolIs('Available');

  for (const tab of [leader, pocketed]) await tab.evaluate(() => client.background(3_600_000));
  await show('InACall');
  await until(async () => (await last(used)) === 'InACall');
  assert.equal(leader.sockets, 1, 'the connection has stayed');

  await used.close();
  await Promise.all([rests(leader), rests(pocketed), carolIs('Away')]);

  await leader.close();
  await until(() => pocketed.evaluate(async () => (await navigator.locks.query()).pending.length === 0));
  await Promise.all([rests(pocketed), carolIs('Away')]);
  await show('Presenting');

  await pocketed.evaluate(() => client.wake());
  await until(async () => (await last(pocketed)) === 'Presenting');
  await carolIs('Available');
  assert.deepEqual(tabs.flatMap(({ problems }) => problems), []);
  await pocketed.evaluate(() => client.signOut());
  await context.close();
});

test('tabs of two people have nothing to do with each other, and signing out ends all of one', async () => {
  const context = await at.browser.newContext();
  const [alice, again, carol] = [await open(context), await open(context), await open(context, 'carol')];
  await Promise.all([alice, again, carol].map(connected));
  assert.deepEqual([alice.sockets + again.sockets, carol.sockets], [1, 1]);
  await setGrace(at.node, 'PT1M'); // so that a lost connection alone would not show
  await again.evaluate(() => client.signOut());
  await until(() => alice.evaluate(() => client.state.status === 'ended'));
  await until(async () => (await bob.read([ids.alice]))[0].availability === 'Offline');
  assert.equal(await carol.evaluate(() => client.state.status), 'connected');
  await context.close();
});

test('a worker connects by itself', async () => {
  const context = await at.browser.newContext();
  const tab = await open(context);
  await show('InACall');
  const said = await tab.evaluate(([node, user]) => new Promise((resolve) => {
    const code = `import { connect } from '${location.origin}/dist/index.js';
      const token = async () => (await (await fetch('${node}/dev/token?user=carol')).json()).access_token;
      connect({ server: '${node}', token }).watch('${user}', ({ activity }) => postMessage(activity));`;
    const worker = new Worker(URL.createObjectURL(new Blob([code], { type: 'text/javascript' })), { type: 'module' });
    worker.onmessage = ({ data }) => data === 'InACall' && resolve(data);
  }), [at.node.url, ids.bob]);
  assert.equal(said, 'InACall');
  await context.close();
});

test('input is told to the node at once, then twice a minute at most, and nothing without input', async () => {
  const context = await at.browser.newContext();
  await context.clock.install({ time: Date.now() - 600_000 });
  await context.clock.pauseAt(Date.now());
  const tab = await open(context, 'carol');
  await connected(tab);
  await tab.evaluate(() => {
    window.reports = 0;
    // From here on the test is the node: a real one cannot keep up with this clock.
    WebSocket.prototype.send = function (text) {
      if (JSON.parse(text).active) reports++;
      queueMicrotask(() => this.onmessage({ data: '{"type":"pong"}' }));
    };
  });
  for (const key of 'abc') await tab.keyboard.press(key);
  assert.equal(await tab.evaluate(() => reports), 1);
  await context.clock.runFor(100_000);
  assert.equal(await tab.evaluate(() => reports), 2);
  await context.close();
});

test('a pointer counts as input only if it moves', async () => {
  const context = await at.browser.newContext();
  const tab = await open(context, 'carol');
  const counts = await tab.evaluate(async (server) => {
    const { connect } = await import('/dist/index.js');
    return [{ screenX: 6 }, { screenX: 5, movementX: 1 }].map((move) => {
      let reports = 0;
      // A new client has not seen the real pointer.
      connect({ server, token: () => fetch(`${server}/dev/token?user=alice`) }).used = () => reports++;
      return [{ screenX: 5 }, { screenX: 5 }, move].map((event) => document.dispatchEvent(new PointerEvent('pointermove', event)) && reports);
    });
  }, at.node.url);
  assert.deepEqual(counts, [[0, 0, 1], [0, 0, 1]]);
  await context.close();
});

test('input in a frame of the same origin counts, also in one that is nested, late or in a shadow root', async () => {
  const context = await at.browser.newContext();
  for (const shadow of [false, true]) {
    const tab = await open(context, 'carol');
    await connected(tab);
    await tab.evaluate(async (inShadow) => {
      client.used = () => (window.used = true);
      const frame = Object.assign(document.createElement('iframe'), { srcdoc: '<iframe srcdoc="<input>"></iframe>' });
      (inShadow ? document.body.attachShadow({ mode: 'open' }) : document.body).append(frame);
      await new Promise((resolve) => (frame.onload = resolve));
      frame.contentWindow[0].document.querySelector('input').focus();
    }, shadow);
    await until(() => tab.keyboard.press('a').then(() => tab.evaluate(() => window.used)));
  }
  await context.close();
});

test('a tab watches a group through the leader, and through the next one', async () => {
  assert.ok((await fetch(`${at.node.url}/dev/company`, { method: 'POST' })).ok);
  const context = await at.browser.newContext();
  const tabs = [];
  for (let i = 0; i < 3; i++) await connected((tabs[i] = await open(context)));
  const [leader, , watcher] = tabs;
  const activity = () => watcher.evaluate((user) => !window.view?.stale && window.view?.members.find(({ person }) => person.user === user)?.presence.activity, ids.bob);
  await watcher.evaluate(() => void watchEverybody());
  await show('InACall');
  await until(async () => (await activity()) === 'InACall');
  assert.equal(watcher.sockets, 0);
  await leader.close();
  await show('Presenting');
  await until(async () => (await activity()) === 'Presenting');
  assert.deepEqual(watcher.problems, []);
  await context.close();
});
