// Two windows, two people: what one sets, the other sees.
import type { Locator } from '@playwright/test';
import { Window, connected, expect, test } from './windows';

test.describe('two people', () => {
  let alice: Window;
  let bob: Window;

  test.beforeEach(async ({ open }) => {
    [alice, bob] = await Promise.all([open('alice'), open('bob')]);
    await connected(alice, bob);
  });

  test('every status has its words, sign, count and icon; a duration is set; automatic takes it back', async () => {
    const icons = new Set<string | null>();
    for (const [name, words, tone, counts] of [
      ['Available', 'Available', 'available', ['1 available', '2 offline']], // no change for others
      ['Do not disturb', 'Do not disturb', 'busy', ['1 busy', '2 offline']],
      ['Be right back', 'Be right back', 'away', ['1 away', '2 offline']],
      ['Appear away', 'Away', 'away', ['1 away', '2 offline']],
      ['Appear offline', 'Offline', 'offline', ['3 offline']],
    ] as const) {
      await alice.button(name).click();
      await expect(bob.statusOf('alice')).toHaveText(words);
      await expect(bob.row('alice').locator('.sign')).toContainClass(tone);
      await expect(bob.counts).toHaveText(counts);
      await expect(alice.button(name)).toHaveAttribute('aria-pressed', 'true');
      await expect(alice.page).toHaveTitle(`Alice Archer · ${words} · Rollcall`);
      icons.add(await alice.page.locator('link[rel=icon]').evaluate(pixels));
    }
    expect(icons.size, 'the two kinds of away look the same').toBe(4);
    await expect(bob.page.locator('#changes li').first()).toContainText('Alice Archer Offline');
    await alice.page.getByLabel('Duration').selectOption('2 hours');
    const near = [118, 119, 120].map((m) => new Date(Date.now() + m * 60_000).toLocaleTimeString('en-GB', { timeStyle: 'short' }));
    await expect(alice.page.locator('#status-until')).toHaveText(new RegExp(`^Set by you until (\\w+ )?(${near.join('|')})$`));
    await alice.button('Automatic').click();
    await expect(alice.button('Automatic')).toHaveAttribute('aria-pressed', 'true');
    await expect(bob.statusOf('alice')).toHaveText('Available');
  });

  test('a note of several lines crosses as text and is cleared; one that is refused stays in its field', async () => {
    const note = 'Back at three,\n<b>text</b> me & "call" later\n🙂';
    await alice.page.getByLabel('Keep for').selectOption('This week');
    await alice.share(note);
    await expect.poll(() => bob.row('alice').locator('.note').textContent()).toBe(note);
    await expect(alice.page.locator('#note-until')).toContainText('Shown until');
    await bob.row('alice').click();
    expect(await bob.page.locator('#person-note').innerText()).toBe(note);
    await alice.share('x'.repeat(281));
    await expect(alice.page.getByRole('alert')).toContainText('280');
    await alice.button('Busy').click();
    await expect(alice.button('Busy')).toHaveAttribute('aria-pressed', 'true');
    await expect(alice.noteField).toHaveValue('x'.repeat(281));
    await alice.button('Clear').click();
    await expect(bob.page.locator('#person-note')).toBeEmpty();
    await expect(alice.noteField).toHaveValue('');
  });

  test('calls, calendar and place show what follows from them', async () => {
    for (const window of [alice, bob]) await window.openDeveloperTools();
    for (const [name, words] of [['Call', 'In a call'], ['Group call', 'In a conference call'], ['Presenting', 'Presenting']]) {
      await alice.button(name).click();
      await expect(bob.statusOf('alice')).toHaveText(words);
      await expect(alice.page.locator('#now [aria-pressed=true]')).toHaveText([name]);
    }
    await alice.button('Presenting').click();
    await expect(bob.statusOf('alice')).toHaveText('Available');
    await bob.button('Meeting').click();
    await expect(alice.statusOf('bob')).toHaveText('In a meeting');
    await bob.button('Focus time').click();
    await expect(alice.statusOf('bob')).toHaveText('Focusing');
    await bob.button('End all').click();
    await bob.button('Out of office').click();
    await expect(alice.statusOf('bob')).toHaveText('Out of office');
    await expect(alice.row('bob').locator('.sign')).toContainClass('hollow');
    await alice.button('Remote').click();
    await expect(bob.row('alice')).toContainText('Remote');
    await expect(alice.button('Remote')).toHaveAttribute('aria-pressed', 'true');
  });
});

/** What the browser makes of an icon. */
async function pixels({ href }: HTMLLinkElement): Promise<string> {
  const image = Object.assign(new Image(), { src: href });
  await image.decode();
  const canvas = new OffscreenCanvas(16, 16).getContext('2d')!;
  canvas.drawImage(image, 0, 0, 16, 16);
  return canvas.getImageData(0, 0, 16, 16).data.join();
}

test('somebody of another organisation sees and is seen, and sees offline while blocked', async ({ open }) => {
  const [alice, dave] = await Promise.all([open('alice'), open('dave')]);
  await expect(alice.statusOf('dave')).toHaveText('Available');
  await expect(dave.statusOf('alice')).toHaveText('Available');
  await alice.row('dave').click();
  await expect(alice.page.getByRole('link', { name: 'Open a window' })).toHaveAttribute('href', /\?as=dave$/);
  await alice.button('Block').click();
  await expect(dave.statusOf('alice')).toHaveText('Offline');
  await expect(alice.row('dave').locator('.tag')).toHaveText('external, blocked');
  await alice.button('Unblock').click();
  await expect(dave.statusOf('alice')).toHaveText('Available');
  await expect(alice.row('dave').locator('.tag')).toHaveText('external');
});

test('tabs of one browser follow each other, tell how long a change took, and sign out together', async ({ open }) => {
  const alice = await open('alice');
  const [second, bob] = await Promise.all([open('alice', { beside: alice }), open('bob', { beside: alice })]);
  await connected(alice, second, bob);
  await second.button('Do not disturb').click();
  await expect(alice.button('Do not disturb')).toHaveAttribute('aria-pressed', 'true');
  await expect(second.page.locator('#latency')).toHaveText(/^Your last change took [\d.]+ m?s$/);
  await expect(bob.page.locator('#latency')).toHaveText(/^The last change of Alice Archer took [\d.]+ m?s$/);
  await expect(bob.page.locator('#changes .took').first()).toHaveText(/^[\d.]+ m?s$/);
  await second.button('Sign out').click();
  await expect(second.page.getByRole('heading', { name: 'Who are you today?' })).toBeVisible();
  await expect(bob.statusOf('alice')).toHaveText('Offline');
  await expect(alice.link).toHaveText(/^Disconnected: signed out/);
  await alice.button('Sign in again').click();
  await expect(bob.statusOf('alice')).toHaveText('Do not disturb');
});

test('a new sign-in connects while a tab that was signed out stays open', async ({ open }) => {
  const first = await open('alice');
  await connected(first);
  const second = await open('alice', { beside: first });
  await connected(second);
  await second.button('Sign out').click();
  await second.page.getByRole('link', { name: /Alice/ }).click();
  await connected(second);
  await expect(first.link).toHaveText(/^Disconnected: signed out/);
});

test('the keyboard alone is enough', async ({ open }) => {
  const alice = await open('');
  const { page } = alice;
  const press = async (...keys: string[]) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  const tabTo = async (control: Locator) => {
    for (let i = 0; i < 20 && !(await control.evaluate((element) => element === document.activeElement)); i++) await press('Tab');
    await expect(control).toBeFocused();
  };
  await expect(page.getByRole('list').getByRole('link')).toHaveCount(4);
  await press('Tab', 'Enter');
  await connected(alice);
  await press('/', 'ArrowDown', 'ArrowDown', 'Enter');
  await expect(page.getByRole('dialog', { name: 'Carol Cooper' })).toBeVisible();
  await press('Escape', '/', 'd', 'y', 'e', 'Enter');
  await expect(page.getByRole('dialog', { name: 'Dave Dyer' })).toBeVisible();
  await press('Escape');
  await tabTo(alice.button('Do not disturb'));
  await expect(alice.button('Do not disturb')).toHaveCSS('outline-style', 'solid');
  await press('Space');
  await expect(alice.status).toHaveText('Do not disturb');
  await tabTo(alice.noteField);
  await press('a', '/', 'Shift+Enter', 'b', 'Enter');
  await expect.poll(() => page.locator('#changes li').first().textContent()).toContain('“a/\nb”');
});

test('the accounts of the page are those of the tokens', async ({ node }) => {
  const { accounts: people } = await (await fetch(`${node.url}/session/config`)).json();
  expect(people).toHaveLength(4);
  for (const { login, id, tenant, name } of people) {
    const answer = await fetch(`${node.url}/dev/token?user=${login}`, { method: 'POST' });
    const { access_token: token } = (await answer.json()) as { access_token: string };
    const claims = JSON.parse(Buffer.from(token.split('.')[1], 'base64url').toString());
    expect({ id: claims.oid, tenant: claims.tid, name: claims.name }).toEqual({ id, tenant, name });
  }
});

test('a note and a status keep their ends in another tab and after a reload', async ({ open }) => {
  const alice = await open('alice');
  const other = await open('alice', { beside: alice });
  await connected(alice, other);
  const selected = ({ page }: Window, label: string) => page.getByLabel(label).locator('option:checked');
  await alice.page.getByLabel('Keep for').selectOption('1 hour');
  await alice.share('At the dentsit');
  await alice.page.getByLabel('Duration').selectOption('30 minutes');
  await alice.button('Busy').click();
  for (const label of ['Keep for', 'Duration']) await expect.soft(selected(other, label)).toHaveText(/^Until .*\d\d:\d\d$/);
  await other.page.getByLabel('Duration').selectOption('2 hours');
  await expect.soft(selected(alice, 'Duration')).toHaveText(/^Until .*\d\d:\d\d$/);

  await alice.page.reload();
  await expect(alice.page.locator('#note-until')).toContainText('Shown until');
  await alice.share('At the dentist');
  await expect(other.noteField).toHaveValue('At the dentist');
  await other.page.reload();
  await expect(other.page.locator('#note-until')).toContainText('Shown until');
  await other.page.getByLabel('Keep for').selectOption('Until I clear it');
  await other.button('Share note').click();
  await expect(selected(alice, 'Keep for')).toHaveText('Until I clear it');
});

test("an app's data on a note is not drawn, stays with its text, and can be cleared", async ({ open, node }) => {
  const alice = await open('alice');
  await connected(alice);
  const grant = (await (await fetch(`${node.url}/dev/token?user=alice`)).json()) as { access_token: string };
  const headers = { Authorization: `Bearer ${grant.access_token}`, 'Content-Type': 'application/json' };
  const data = { emoji: '🌴' };
  const publish = (note: string) =>
    fetch(`${node.url}/v1/publish`, { method: 'POST', headers, body: JSON.stringify({ source: 'note', note, data }) });
  const stored = async () => {
    const answer = await fetch(`${node.url}/v1/presence?user=a11ce000-6c1f-4f0e-a9be-000000000001`, { headers });
    return ((await answer.json()) as { items: { note?: object }[] }).items[0].note;
  };

  await publish('Away');
  await expect(alice.noteField).toHaveValue('Away');
  await alice.page.getByLabel('Keep for').selectOption('1 hour');
  await alice.button('Share note').click();
  await expect.poll(stored).toHaveProperty('expiry');
  expect(await stored()).toMatchObject({ content: 'Away', data });
  await alice.share('Back');
  await expect.poll(stored).toHaveProperty('content', 'Back');
  expect(await stored()).not.toHaveProperty('data');

  await publish('');
  await expect(alice.noteField).toHaveValue('');
  await alice.button('Clear').click();
  await expect.poll(stored).toBeUndefined();
});
