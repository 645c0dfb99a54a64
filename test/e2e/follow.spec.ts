// An open page follows the node without a reload, and keeps no name that the node no longer gives.
import { Application } from './application';
import { shoot } from './looks';
import type { Node } from './node';
import { connected, expect, test } from './windows';

const ALICE = 'a11ce000-6c1f-4f0e-a9be-000000000001';
const ADA = '00000000-0000-4000-8000-00000000ada0';
const HEADER = 'objectId,Name,Department,Phone';

async function list(node: Node, ...rows: string[]): Promise<void> {
  await node.command('directory', 'import', await node.write('people.csv', [HEADER, ...rows].join('\n')));
}

test('names, teams, favourites and leave reach two tabs and another browser', async ({ node, open }) => {
  await list(node, `${ALICE},Alice Archer,Sales,`, `${ADA},Ada Lovelace,Research,`);
  const first = await open('alice&simulate=no#everybody');
  await connected(first);
  const second = await open('alice&simulate=no#favourites', { beside: first });
  const other = await open('alice&simulate=no#favourites');
  await expect(other.page.getByText('No favourites yet')).toBeVisible();
  await first.row('Ada').hover();
  await first.row('Ada').locator('.star').click();
  for (const window of [second, other]) await expect(window.names).toHaveText(['Ada Lovelace']);

  await list(node, `${ALICE},Alice Miller,Legal,`, `${ADA},Ada King,Research,`);
  const [start, end] = [30, 32].map((days) => new Date(Date.now() + days * 86_400_000).toISOString());
  await new Application(node.url).publish(ALICE, { source: 'leave', key: 'later', start, end, note: 'Ask Ada' });
  for (const { page, names } of [second, other]) {
    await expect(names).toHaveText(['Ada King']);
    await expect(page.locator('#you-name')).toHaveText('Alice Miller');
    await expect(page.locator('h2:text("Your teams") + ul')).toHaveText(/^Legal/);
    await expect(page.locator('#plans')).toContainText('Ask Ada');
  }
});

test('an erased colleague leaves no name in lists, notices, storage or on a board', async ({ node, open }) => {
  await list(node, `${ADA},Ada Lovelace,Research,`);
  const alice = await open('alice&simulate=no#everybody');
  const { page } = alice;
  const wall = await open(`#board&key=${await node.command('keys', 'create', 'wall', '--scope', 'wall')}`);
  await wall.row('Ada').click();
  await alice.row('Ada').click();
  for (const button of ['Favourite', 'Tell me when they are available', 'Block']) await alice.button(button).click();
  await expect(alice.button('Unblock')).toBeVisible();
  await new Application(node.url).publish(ADA, { availability: 'Available' });
  await expect(page.getByRole('alert')).toHaveText('Ada Lovelace is available');
  await alice.button('Close').click();
  await page.getByRole('link', { name: 'Favourites' }).click();
  await alice.button('Settings').click();
  await expect(page.locator('#blocked')).toContainText('Ada Lovelace');
  expect(await page.evaluate(() => JSON.stringify(localStorage))).not.toContain('Lovelace');

  await node.command('erase', ADA);
  await expect(page.getByText('No favourites yet')).toBeVisible();
  for (const window of [alice, wall]) await expect(window.page.locator('body')).not.toContainText('Lovelace');
  wall.problems.splice(0, Infinity, ...wall.problems.filter((text) => !text.includes('404'))); // the card's last read

  await alice.button('Unblock Colleague 00ada0').press('Enter');
  await expect(page.locator('#blocked li')).toHaveCount(0);
  await expect(page.locator('section:has(#blocked)'), 'the focus stays where it was').toBeFocused();
  await node.command('keys', 'revoke', 'wall');
  await expect(wall.page.getByRole('main')).toHaveText(/key is not accepted.*a new link for this display\.$/);
  await shoot(wall.page, 'board-revoked');
});

test('on a phone one window tells, and its notice closes without touching the card', async ({ node, open }) => {
  await list(node, `${ADA},Ada Lovelace,Research,+49 (0)7531 / 55-0101 / 0171 5550102`);
  const phone = { viewport: { width: 390, height: 760 }, hasTouch: true };
  const first = await open('alice&simulate=no#everybody', phone);
  const second = await open('alice&simulate=no#everybody', { beside: first });
  for (const window of [first, second]) await window.row('Ada').click();
  await expect(first.page.locator('a[href^="tel:"]')).toHaveText(['+49 (0)7531 / 55-0101', '0171 5550102']);
  await first.button('Tell me when they are available').click();
  await expect(second.button('Tell me when they are available')).toHaveAttribute('aria-pressed', 'true');
  await new Application(node.url).publish(ADA, { availability: 'Available' });
  const alerts = () => Promise.all([first, second].map(({ page }) => page.getByRole('alert').count()));
  await expect.poll(alerts).toContain(1);
  await first.page.waitForTimeout(1_000); // the longest wait of the other window
  const counts = await alerts();
  expect(counts.toSorted()).toEqual([0, 1]);

  const told = counts[0] ? first : second;
  await shoot(told.page, 'notice-phone');
  await told.button('Dismiss').tap();
  await expect(told.page.getByRole('alert')).toHaveCount(0);
  await expect(told.button('Block')).toBeVisible();
});

test('the selection stays with its person, and a dialog keeps what was typed', async ({ node, open }) => {
  await list(node, `${ADA},Zoe Zimmer,Research,`);
  const alice = await open('alice&simulate=no#everybody', { locale: 'de-DE' });
  const { page } = alice;
  await expect(alice.row('Zoe')).toBeVisible();
  await page.getByRole('listbox').press('End');
  await list(node, `${ADA},Zoe Zimmer,Research,`, `${ADA.replace(/0$/, '1')},Abe Adler,Research,`);
  await expect(alice.row('Abe')).toBeVisible();
  await expect(page.locator('[aria-selected=true]')).toContainText('Zoe');

  await alice.button('Einstellungen').click();
  const link = page.locator('[name=url]');
  await link.fill('my calendar');
  await page.mouse.click(5, 5);
  await link.press('Enter');
  await expect(page.getByRole('alert')).toContainText('Geben Sie einen einzelnen iCalendar-Link ein');
  await shoot(page, 'error-settings');
  alice.problems.splice(0, Infinity, ...alice.problems.filter((text) => !text.includes('400')));
});
