// Rooms against a running node: tabs, reloads, a lost node, grants, the hook and the element.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../dist/index.js';
import { enterRoom } from '../dist/rooms.js';
import { SCOPES, startApp } from './account.mjs';
import { browserTest, bundle, openPage } from './browser.mjs';
import { Node, until } from './node.mjs';
import { startIssuer } from './tokens.mjs';

const WITHIN_GRACE = 10_000; // ms in which an entry that merely loses its connection stays

const hooks = `
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { PresenceProvider, useRoom } from './dist/react.js';

function Here({ room, data }) {
  const { members, typing, error, setTyping } = useRoom(room, { data });
  return <p>{error?.code ?? members.map((m) => m.userName).sort().join()} {typing.map((m) => m.userName)}<input onInput={() => setTyping()} /></p>;
}
const root = createRoot(document.body.appendChild(document.createElement('div')));
window.render = (all) => root.render(
  <StrictMode><PresenceProvider client={client}>{all.map(({ key, ...props }) => <Here key={key} {...props} />)}</PresenceProvider></StrictMode>);`;

let app;
before(async () => {
  app = await startApp();
  app.pages['/hooks.js'] = await bundle(hooks);
});
after(() => app?.close());

/** A program in a room. `story` has each change of who is there, without the program's own user. */
function visitor(t, user, name, options, token = () => app.token(user), server = app.node.url) {
  const client = connect({ server, token, present: true });
  t.after(() => client.close());
  const story = [];
  const room = enterRoom(client, name, options, ({ members, error }) => {
    const others = members.filter(({ userName }) => userName !== user);
    const told = others.map(({ userName, data }) => (data ? `${userName}=${JSON.stringify(data)}` : userName));
    const now = error?.code ?? told.sort().join();
    if (now !== (story.at(-1) ?? '')) story.push(now);
  });
  const sees = (who, ms) =>
    until(() => story.at(-1) === who, ms).catch(() => assert.fail(`${who}: ${story.join('|')}`));
  return { client, room, story, sees };
}

async function startOwn() {
  const issuer = await startIssuer();
  const node = await Node.start('--issuer', issuer.url, '--audience', 'rollcall', '--tenant', 'example');
  return { node, token: (user) => issuer.token(user, SCOPES), close: () => node.stop().then(issuer.close) };
}

async function browser(t) {
  const context = await app.browser.newContext();
  t.after(() => context.close());
  return context;
}

async function enter(tab, name, options) {
  await tab.page.evaluate(
    async (args) => (window.room = (await import('/dist/rooms.js')).enterRoom(window.client, ...args)),
    [name, options],
  );
  await live(tab);
  return tab;
}

const live = (tab) => until(() => tab.page.evaluate(() => window.room.view?.total && !window.room.view.stale));
const setData = (tab, data) => tab.page.evaluate((value) => window.room.setData(value), data);

async function tabsIn(t, user, name, count) {
  const context = await browser(t);
  const tabs = [];
  while (tabs.length < count) tabs.push(await enter(await app.open(context, app.token(user)), name));
  return tabs;
}

void describe('rooms', { concurrency: 3 }, () => {
  void test('a text that was cut inside an emoji arrives', async (t) => {
    const viewer = visitor(t, 'v0', 'cut');
    const { client } = visitor(t, 'cutter', 'cut', { data: '\\ud83d 😀😀'.slice(0, -1) });
    await viewer.sees('cutter="\\\\ud83d 😀\ufffd"');
    await client.api.publish({ source: 'note', note: '😀'.slice(0, 1) });
  });

  browserTest('three tabs are one member, who leaves with the last; the leader is closed first', async (t) => {
    const viewer = visitor(t, 'v1', 'tabs');
    const [first, second, third] = await tabsIn(t, 'ada', 'tabs', 3);
    await viewer.sees('ada');
    await first.page.close();
    await setData(third, 1);
    await viewer.sees('ada=1');
    await third.page.evaluate(() => window.room.setTyping());
    await until(() => viewer.room.view.typing.length);
    await second.page.evaluate(() => window.client.close());
    await setData(third, 2);
    await viewer.sees('ada=2');
    await third.page.evaluate(() => window.client.close());
    await viewer.sees('', WITHIN_GRACE);
    assert.deepEqual(viewer.story, ['ada', 'ada=1', 'ada=2', '']);
  });

  browserTest('a reload shows no departure, and a closed tab leaves after 5 s', async (t) => {
    const viewer = visitor(t, 'v2', 'reload');
    const [leader] = await tabsIn(t, 'bob', 'reload', 1);
    const reload = async (tab, name, data) => {
      await tab.page.reload();
      await tab.signIn(app.token('bob'));
      await enter(tab, name, { data });
    };
    await viewer.sees('bob');
    await reload(leader, 'reload', 1);
    await viewer.sees('bob=1');
    const follower = await enter(await app.open(leader.page.context(), app.token('bob')), 'reload', { data: 1 });
    await leader.page.evaluate(() => window.room.leave());
    await reload(follower, 'reload', 2);
    await viewer.sees('bob=2');
    const closedAt = Date.now();
    await follower.page.close();
    await viewer.sees('', WITHIN_GRACE);
    assert.ok(Date.now() - closedAt > 4900);
    assert.deepEqual(viewer.story, ['bob', 'bob=1', 'bob=2', '']);
  });

  browserTest('a page that is left does not stay for the grace period', async (t) => {
    const viewer = visitor(t, 'v2b', 'left');
    const [only] = await tabsIn(t, 'bea', 'left', 1);
    await viewer.sees('bea');
    await only.page.goto('about:blank');
    await viewer.sees('', 12_000);
  });

  browserTest('a frozen tab stays while another is awake, and a device that has slept returns', async (t) => {
    const viewer = visitor(t, 'v3', 'sleep');
    const [first, second] = await tabsIn(t, 'cy', 'sleep', 2);
    await viewer.sees('cy');
    await first.freeze();
    await setData(second, 1);
    await viewer.sees('cy=1');
    await second.freeze();
    await viewer.sees('', 30_000);
    await first.resume();
    await until(() => viewer.story.at(-1).startsWith('cy'));
    await live(first);
    assert.deepEqual(viewer.story.slice(0, 3), ['cy', 'cy=1', '']);
  });

  browserTest('a hidden tab whose timers do not run stays', async (t) => {
    const viewer = visitor(t, 'v4', 'hidden');
    const context = await browser(t);
    await context.clock.install();
    await enter(await app.open(context, app.token('di')), 'hidden');
    await viewer.sees('di');
    await context.clock.pauseAt(Date.now() + 1000);
    await pause(17_000); // longer than the grace
    assert.deepEqual(viewer.story, ['di']);
  });

  void test('a node that is killed or restarted shows no departure, but who stays away leaves', async (t) => {
    const own = await startOwn();
    t.after(() => own.close());
    const [viewer, late, lost] = ['v', 'late', 'lost'].map((user) => {
      const gate = { open: true };
      const token = () => (gate.open ? own.token(user) : Promise.reject(new Error('no network')));
      return Object.assign(gate, visitor(t, user, 'restart', {}, token, own.node.url));
    });
    t.mock.method(console, 'warn', () => {});
    await viewer.sees('late,lost');
    viewer.story.splice(0, Infinity, 'late,lost');
    for (const signal of ['SIGTERM', 'SIGKILL']) {
      late.open = false;
      late.client.on('error', () => {});
      late.client.tokenChanged();
      await own.node.end(signal);
      if (signal === 'SIGKILL') lost.client.close();
      await own.node.run();
      [viewer, lost].forEach(({ client }) => client.retry());
      await until(() => !viewer.room.view.stale);
      late.open = true;
      late.client.retry();
      await until(() => [late, ...(signal === 'SIGTERM' ? [lost] : [])].every(({ room }) => !room.view.stale));
    }
    assert.deepEqual(viewer.story, ['late,lost']);
    await viewer.sees('late', 18_000);
  });

  void test('a room opens with a grant of its own, or when the token is widened', async (t) => {
    const seeing = (user, rooms) => app.token(user, 'Presence.ReadWrite', { sees: { rooms } });
    let rooms = [];
    const widened = visitor(t, 'eve', 'closed', {}, () => seeing('eve', rooms));
    visitor(t, 'fay', 'closed', { grant: (room) => seeing('fay', [room]) }, () => seeing('fay', []));
    await widened.sees('forbidden');
    rooms = ['closed'];
    widened.client.tokenChanged();
    await widened.sees('fay');
  });

  browserTest('the hook keeps one member through StrictMode, new data and a change of components', async (t) => {
    const viewer = visitor(t, 'v5', 'hooks');
    const { page } = await app.open(await browser(t), app.token('gus'));
    await page.addScriptTag({ url: '/hooks.js', type: 'module' });
    await page.waitForFunction(() => window.render);
    const render = (...all) => page.evaluate((props) => window.render(props), all);
    const [a, b, c] = ['a', 'b', 'c'].map((key) => ({ key, room: 'hooks' }));
    await render({ ...a, data: { n: 1 } }, b);
    await viewer.sees('gus={"n":1}');
    await render({ ...a, data: 2 });
    await viewer.sees('gus=2');
    await render({ ...c, data: 3 }, { ...b, data: 'x'.repeat(300) });
    await viewer.sees('gus=3');
    await page.getByText('bad_request').waitFor();
    viewer.room.setTyping();
    await page.getByText('gus,v5 v5').waitFor();
    await page.locator('input').first().press('a');
    await until(() => viewer.room.view.typing.length);
    await render({ ...c, room: null });
    await viewer.sees('', WITHIN_GRACE);
    assert.deepEqual([viewer.story, page.problems], [['gus={"n":1}', 'gus=2', 'gus=3', ''], []]);
  });

  browserTest("the element shows faces, the rest and who is typing; members' data stays text", async (t) => {
    const markup = '<img src=x onerror=alert(1)> $& {}';
    const names = [markup, 'Ada Lovelace', { not: 'text' }, 'Grace Hopper', 'Alan Turing', 'Edsger Dijkstra'];
    const others = names.map((name, i) => visitor(t, `m${i}`, 'faces', { data: { name, photo: '/tracker' } }));
    app.pages['/faces'] = `<!doctype html><html lang="en"><title>room</title><link rel="icon" href="data:,">
      <meta name="color-scheme" content="light dark"><style>html { background: Canvas; font-family: sans-serif }</style>
      <main><h1>Plan</h1><p><presence-room room="faces" max="4"></presence-room><p><presence-room room="faces" max="9" listen></presence-room></main>
      <script>document.querySelector('presence-room').data = { name: 'Hal' };</script>
      <script type="module">
        import { connect } from '/dist/index.js';
        import { use } from '/dist/elements.js';
        const client = connect({ server: '${app.node.url}', token: () => '${app.token('hal', SCOPES)}' });
        (window.translate = (texts) => use(client, { texts }))({});
      </script>`;
    const page = await openPage(await browser(t), `${app.origin}/faces`);
    const [few, all] = [0, 1].map((i) => page.locator('presence-room').nth(i));
    await few.getByRole('img', { name: '3 more' }).getByText('+3').waitFor();
    for (const name of [markup, 'm2', 'Hal']) await all.getByRole('img', { name: `${name}: Available` }).waitFor();
    const typing = (text, ...who) =>
      until(async () => {
        others.forEach(({ room }, i) => room.setTyping(who.includes(i)));
        return (await few.getByRole('status').textContent()).replace(/[\u2068\u2069]/g, '') === text;
      });
    await typing(`${markup} is typing…`, 0);
    await typing('Several people are typing…', 1, 2, 3);
    await others[1].client.publish({ source: 'preferred', availability: 'Busy' });
    await typing('Ada Lovelace is typing…', 1);
    await page.addScriptTag({
      content: await readFile(new URL('../node_modules/axe-core/axe.min.js', import.meta.url), 'utf8'),
    });
    for (const colorScheme of ['light', 'dark']) {
      await page.emulateMedia({ colorScheme });
      if (process.env.PICTURES)
        await page.locator('main').screenshot({ path: `${process.env.PICTURES}/room-${colorScheme}.png` });
      const { violations } = await page.evaluate(() => window.axe.run({ resultTypes: ['violations'] }));
      assert.deepEqual(violations, []);
    }
    assert.equal(await page.locator('img').count(), 0);
    await all.evaluate((element) => {
      element.describe = ({ userName }) => (userName === 'm1' ? { name: 'Countess', photo: 'data:,' } : undefined);
    });
    await all.getByRole('img', { name: 'Countess: Busy' }).locator('img').waitFor({ state: 'attached' });
    await page.evaluate(() => window.translate({ typingOne: '{} schreibt …', roomMore: '{} weitere' }));
    await typing('Ada Lovelace schreibt …', 1);
    await few.getByRole('img', { name: '3 weitere' }).waitFor();
    assert.equal(await few.getAttribute('data-state'), 'live');
    await few.evaluate((element) => element.setAttribute('room', 'x'.repeat(129)));
    await page.locator('presence-room[data-state=refused]').getByText('cannot be shown').waitFor();
    await few.evaluate((element) => element.remove());
    await until(() => others[0].room.view.total === 6, WITHIN_GRACE);
    assert.deepEqual(page.problems, []);
  });
});

test('a room may be a number, and data any JSON', async (t) => {
  const watcher = visitor(t, 'numa', 7, {});
  visitor(t, 'nils', '7', { data: { id: 1, ID: 2 } });
  await watcher.sees('nils={"id":1,"ID":2}');
});
