// What people see, in light, dark and narrow, and what a screen reader gets of it. Screenshots stay in test-results under
// fixed names; PICTURE=<file> also writes the README's picture.
import { copyFile, stat } from 'node:fs/promises';
import { samples } from '../../web/src/directory';
import { Application, HOME } from './application';
import { accessible, shoot } from './looks';
import { connected, expect, test } from './windows';

const MOST_BYTES = 200 * 1024; // of the README's picture

const note = (text: string) => ({ source: 'note', note: text });
const at = (locationType: string) => ({ source: 'location', key: 'manual', locationType });

/** An ordinary morning of the first sample contacts. */
const morning = [
  [{ availability: 'Available' }, at('office')],
  [{ availability: 'Busy', activity: 'InACall' }, note('On the line with a customer, please text'), at('remote')],
  [{ availability: 'Available' }, note('On call this week\nPager first, then chat'), at('remote')],
  [{ availability: 'DoNotDisturb', activity: 'Presenting' }, at('office')],
  [{ availability: 'Away' }, note('Lunch, back at one')],
  [{ availability: 'Available' }, at('office')],
];

test('light, dark, on a phone and lost, each without an accessibility violation; the picture of the README', async ({ node, open }) => {
  test.slow();
  const alice = await open('alice&contacts=24', { viewport: { width: 1180, height: 812 } });
  const { page } = alice;
  await connected(alice);
  const application = new Application(node.url);
  for (const [i, { id }] of samples(morning.length, HOME).entries()) for (const source of morning[i]) await application.publish(id, source);
  await alice.share('Rehearsing the launch demo, back after lunch');
  await page.getByLabel('Duration').selectOption('2 hours');
  await alice.button('Do not disturb').click();
  await expect(alice.counts).toHaveText(['3 available', '2 busy', '1 away', '18 offline']);
  await expect(page.locator('#changes li').first()).toHaveText(/Do not disturb.*\d m?s$/);
  await expect(page.locator('.until')).toContainText('Set by you until');
  await shoot(page, 'page-light');
  expect((await stat('test-results/page-light.png')).size).toBeLessThan(MOST_BYTES);
  if (process.env.PICTURE) await copyFile('test-results/page-light.png', process.env.PICTURE);
  await accessible(page);

  await page.setViewportSize({ width: 360, height: 780 });
  await expect(alice.row('Diego'), 'colleagues come first').toBeInViewport({ ratio: 1 });
  await shoot(page, 'phone-light');
  await page.emulateMedia({ colorScheme: 'dark' });
  await alice.button('Your status').click();
  await alice.button('Busy').click();
  await expect(alice.status).toHaveText('Busy');
  await shoot(page, 'phone-status');
  await accessible(page);
  await alice.button('Close').click();
  await page.emulateMedia({ reducedMotion: 'reduce' });
  await alice.row('Chloé').click();
  await expect(page.getByRole('dialog')).toHaveCSS('animation-name', 'none');
  await shoot(page, 'phone-person');
  await accessible(page);
  await alice.button('Close').click();

  await page.setViewportSize({ width: 1180, height: 812 });
  await shoot(page, 'page-dark');
  await node.kill();
  await expect(page.locator('#stale')).toBeVisible();
  await shoot(page, 'page-lost');
  await accessible(page);
});

test('the choice of a person; long names and notes stay in their places', async ({ node, open }) => {
  const alice = await open('');
  const { page } = alice;
  await expect(page.getByRole('link')).toHaveCount(4);
  await shoot(page, 'choose');
  await accessible(page);

  const people = await (await fetch(`${node.url}/assets/people.json`)).json();
  people[1].name = 'Ana María de la Cruz García y Rodríguez (on leave)';
  people[2].name = 'عبد الرحمن بن محمد';
  people[3].name = people[3].title = 'Wolfeschlegelsteinhausenbergerdorff'.repeat(4);
  await page.route('**/people.json', (route) => route.fulfill({ json: people }));
  await new Application(node.url).publish(people[1].id, note(`${'W'.repeat(200)}\n1\n2\n3`));
  await page.getByRole('link', { name: /Alice Archer/ }).click();
  await connected(alice);
  await expect(alice.row('Ana').locator('.avatar')).toHaveText('AR');
  for (const width of [1180, 320]) {
    await page.setViewportSize({ width, height: 700 });
    await shoot(page, `long-${width}`);
    expect(await page.locator('presence-list .row').evaluateAll(misplaced)).toEqual([]);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(width);
  }
});

/** The parts of rows that lie over another part, or beyond their row. */
function misplaced(rows: Element[]): string[] {
  return rows.flatMap((row) => {
    const parts = [...row.querySelectorAll('[part]:not(svg)')].filter((part) => part.clientWidth && part.clientHeight);
    const boxes = parts.map((part) => part.getBoundingClientRect());
    const { right, bottom } = row.getBoundingClientRect();
    const over = (a: DOMRect, b: DOMRect) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    return parts.filter((_, i) => boxes[i].right > right || boxes[i].bottom > bottom || boxes.some((box) => over(box, boxes[i]))).map((part) => part.className);
  });
}
