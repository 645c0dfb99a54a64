// The elements in a page: what they show, to everybody, and how many people a list takes.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { after, before } from 'node:test';
import { browserTest as test, openPage, site } from './browser.mjs';

// The client is a stand-in whose people the test sets.
const page = `<!doctype html><html lang="en"><title>elements</title><meta name="color-scheme" content="light dark"><style>html { background: Canvas }</style><link rel="icon" href="data:,"><main><h1>People</h1>
<presence-badge user="p1"></presence-badge> <presence-badge user="p2" text></presence-badge>
<presence-picker></presence-picker> <presence-list></presence-list></main>
<script>document.querySelector('presence-list').people = [{ user: 'p0', name: 'Set early' }];</script>
<script type="module">
  import { use } from '/dist/elements.js';
  const known = new Map();
  const watchers = new Set();
  window.published = [];
  window.show = (changes) => {
    for (const [user, availability, activity = availability, more] of changes) known.set(user, { user, version: 'A1', availability, activity, ...more });
    for (const { users, changed } of watchers) for (const [user] of changes) if (users.has(user)) changed(known.get(user));
  };
  window.client = {
    state: { status: 'connected', user: 'me' },
    get: (user) => known.get(user),
    watch(users, changed) {
      const watcher = { users: new Set([users].flat()), changed };
      watchers.add(watcher);
      return () => watchers.delete(watcher);
    },
    on: () => () => {},
    publish: async (source) => published.push(source),
    api: { read: async () => [known.get('me')].filter(Boolean) },
  };
  window.use = (options) => use(client, options);
  window.use();
  window.list = document.querySelector('presence-list');
  window.chosen = [];
  list.addEventListener('choose', ({ detail }) => chosen.push(detail.name));
  window.ready = true;
</script></html>`;

let at;
before(async () => (at = await site({ '/': page })));
after(() => at?.close());

async function open(options) {
  const context = await at.browser.newContext(options);
  const tab = await openPage(context, at.origin);
  await tab.waitForFunction(() => window.ready);
  return tab;
}

const people = (tab, count) => tab.evaluate((n) => {
  list.people = Array.from({ length: n }, (_, i) => ({ user: `p${i}`, name: `Person ${i}`, detail: i % 2 ? 'Sales' : 'Büro' }));
  show(list.people.map(({ user }, i) => [user, i % 50 ? 'Offline' : 'Available']));
}, count);
const names = (tab) => tab.evaluate(() => [...list.shadowRoot.querySelectorAll('.row')].map((row) => row.querySelector('[part=name]').textContent));

test('they are accessible: axe finds nothing, in light and dark, and forced colours keep the signs', async () => {
  const axe = await readFile(new URL('../node_modules/axe-core/axe.min.js', import.meta.url), 'utf8');
  const tab = await open();
  await people(tab, 40);
  await tab.evaluate(() => show([['me', 'Busy'], ['p1', 'Busy', 'InACall'], ['p2', 'Away']]));
  await tab.locator('presence-list .row').first().waitFor();
  await tab.addScriptTag({ content: axe });
  for (const colorScheme of ['light', 'dark']) {
    await tab.emulateMedia({ colorScheme });
    const { violations } = await tab.evaluate(() => axe.run({ resultTypes: ['violations'] }));
    assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), []);
  }
  await tab.getByRole('img', { name: 'In a call' }).waitFor();
  await tab.emulateMedia({ forcedColors: 'active' });
  const colours = await tab.evaluate(() => [...document.querySelectorAll('presence-badge')].map((badge) => getComputedStyle(badge.shadowRoot.querySelector('svg')).color));
  assert.equal(new Set(colours).size, 1, 'shape alone tells them apart');
  assert.deepEqual(tab.problems, []);
  await tab.context().close();
});

test('a list of 5,000 has only the visible rows in the page, who is available on top', async () => {
  const tab = await open();
  await people(tab, 5000);
  await tab.waitForFunction(() => list.shadowRoot.querySelector('#row-1 .status')?.textContent === 'Available');
  assert.deepEqual((await names(tab)).slice(0, 3), ['Person 0', 'Person 50', 'Person 100']);
  assert.ok((await names(tab)).length < 40);
  await tab.evaluate(() => show([['p7', 'Available']]));
  await tab.waitForFunction(() => list.shadowRoot.querySelector('#row-1 [part=name]').textContent === 'Person 7');
  const most = await tab.evaluate(async () => {
    let count = 0;
    const rows = list.shadowRoot.querySelector('.rows');
    for (let i = 0; i < 15; i++) {
      rows.scrollTop = (i / 15) * rows.scrollHeight;
      show([[`p${i * 320}`, i % 2 ? 'Busy' : 'Available']]);
      await new Promise(requestAnimationFrame);
      count = Math.max(count, list.shadowRoot.querySelectorAll('*').length);
    }
    return count;
  });
  assert.ok(most < 500, `${most} elements while scrolling through all`);
  await tab.getByRole('searchbox').fill('buro 4998');
  await tab.waitForFunction(() => list.shadowRoot.querySelectorAll('.row').length === 1);
  assert.deepEqual(await names(tab), ['Person 4998']);
  await tab.getByRole('searchbox').fill('nobody at all');
  await tab.getByText('Nobody found').waitFor();
  await tab.context().close();
});

test('the keyboard reaches everybody with one stop for Tab', async () => {
  const tab = await open();
  await people(tab, 1000);
  await tab.getByRole('searchbox').focus();
  await tab.keyboard.press('Tab');
  await tab.keyboard.press('End');
  await tab.keyboard.press('ArrowUp');
  await tab.keyboard.press('Enter');
  await tab.keyboard.press('Home');
  await tab.keyboard.press('Enter');
  assert.deepEqual(await tab.evaluate(() => chosen), ['Person 998', 'Person 0']);
  await tab.waitForFunction(() => list.shadowRoot.querySelector('.rows').getAttribute('aria-activedescendant') === 'row-0');
  await tab.context().close();
});

test('texts, colours and direction are those of the page', async () => {
  const tab = await open();
  await people(tab, 3);
  await tab.evaluate(() => {
    document.documentElement.dir = 'rtl';
    document.documentElement.style.setProperty('--presence-busy', 'rgb(1, 2, 3)');
    use({ texts: { Busy: 'مشغول', search: 'بحث' } });
    show([['p2', 'Busy']]);
  });
  const badge = tab.locator('presence-badge[text]');
  await badge.getByText('مشغول').waitFor();
  await tab.getByRole('searchbox', { name: 'بحث' }).waitFor();
  assert.equal(await badge.locator('svg').evaluate((sign) => getComputedStyle(sign).color), 'rgb(1, 2, 3)');
  const [sign, name] = await Promise.all(['.sign', '[part=name]'].map((part) => tab.locator('presence-list .row').first().locator(part).boundingBox()));
  assert.ok(sign.x > name.x, 'from right to left the sign is on the right');
  await tab.context().close();
});

test('people may be set before the list is defined, and their text stays text', async () => {
  const tab = await open();
  await tab.getByText('Set early').waitFor();
  await tab.evaluate(() => (list.people = [{ user: 'p0', name: '<img src=x onerror=alert(1)>', detail: '<b>x</b>' }]));
  await tab.getByText('<img src=x onerror=alert(1)>').waitFor();
  assert.equal(await tab.evaluate(() => list.shadowRoot.querySelector('img, b')), null);
  await tab.context().close();
});

test('last seen is said of those who are not there; a day ends at local midnight, a week with Sunday', async () => {
  const tab = await open({ timezoneId: 'Europe/Berlin' });
  const said = await tab.evaluate(async () => {
    const { lastSeen } = await import('/dist/elements.js');
    return [['Offline', -5], ['AvailableIdle', 59], ['Away', 60], ['Offline', 3000], ['Busy', 90], ['Available', 90]]
      .map(([availability, minutes]) => lastSeen({ availability, lastActive: new Date(0).toISOString() }, minutes * 60_000, undefined, 'en-US'));
  });
  assert.deepEqual(said, ['Last seen just now', 'Last seen 59 min. ago', 'Last seen 1 hr. ago', 'Last seen 2 days ago', '', '']);
  await tab.clock.setFixedTime('2026-03-28T22:00:00+01:00'); // the Saturday before a Sunday of 23 hours
  for (const duration of ['Today', 'This week']) {
    await tab.getByLabel('Duration').selectOption(duration);
    await tab.getByRole('combobox', { name: 'Status' }).selectOption('Busy');
  }
  assert.deepEqual(await tab.evaluate(() => published.map(({ duration }) => duration)), [`PT${2 * 3600}S`, `PT${25 * 3600}S`]);
  await tab.context().close();
});

test('a status does not inherit the duration of the last', async () => {
  const tab = await open();
  const published = await tab.evaluate(() => {
    const [status, duration] = document.querySelector('presence-picker').shadowRoot.querySelectorAll('select');
    for (const [select, value] of [[duration, 'PT30M'], [status, 'Busy'], [status, 'Offline']]) {
      select.value = value;
      select.dispatchEvent(new Event('change'));
    }
    return globalThis.published;
  });
  assert.deepEqual(published.map(({ duration }) => duration), ['PT30M', undefined]);
  await tab.context().close();
});

test("an app's data stays on a note only while its text does", async () => {
  const tab = await open();
  await tab.evaluate(() => show([['me', 'Busy', 'Busy', { note: { content: 'Away', data: { emoji: 'palm' } } }]]));
  for (const text of ['Away', 'Back']) {
    await tab.getByRole('textbox', { name: 'Note' }).fill(text);
    await tab.keyboard.press('Enter');
  }
  assert.deepEqual(await tab.evaluate(() => published), [{ source: 'note', note: 'Away', data: { emoji: 'palm' } }, { source: 'note', note: 'Back' }]);
  await tab.context().close();
});

test('an edited note keeps its end', async () => {
  const tab = await open();
  await tab.clock.setFixedTime('2026-03-28T12:00:00Z');
  await tab.evaluate(() => {
    client.api.read = async () => [{ availability: 'Busy', note: { content: 'Lnuch', expiry: '2026-03-28T12:10:00Z' } }];
    show([['me', 'Busy']]);
  });
  await tab.getByRole('textbox', { name: 'Note' }).fill('Lunch');
  await tab.keyboard.press('Enter');
  assert.deepEqual(await tab.evaluate(() => published), [{ source: 'note', note: 'Lunch', duration: 'PT600S' }]);
  await tab.context().close();
});
