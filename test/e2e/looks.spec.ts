// What people see, in light, dark and narrow, and what a screen reader gets of it. Screenshots stay in test-results under
// fixed names; PICTURES=<folder> also writes the picture of the manual.
import { stat } from 'node:fs/promises';
import { Application } from './application';
import { accessible, picture, shoot } from './looks';
import { samples } from './samples';
import { connected, expect, test } from './windows';

const MOST_BYTES = 200 * 1024; // of the README's picture
const LAPTOP = { width: 1366, height: 824 };

test('light, dark, dense, on a phone and lost, each without an accessibility violation; a picture of the manual', { tag: '@integration' }, async ({ node, open }) => {
  test.slow();
  const alice = await open('alice#everybody', { viewport: LAPTOP });
  const { page } = alice;
  await connected(alice);
  await alice.share('Rehearsing the launch demo');
  await page.getByLabel('Duration').selectOption('2 hours');
  await alice.button('Do not disturb').click();
  await alice.button('No, thanks').click();
  await alice.row('Amara').hover();
  await alice.row('Amara').locator('.star').click();
  await expect(alice.statusOf('Alice')).toHaveText('Do not disturb');
  await expect(alice.row('Amara').locator('.tag')).toHaveText('simulated');
  await expect(page.locator('#status-until')).toContainText('Set by you until');
  await expect(page.locator('.row img').first(), 'a photo is shown').not.toHaveJSProperty('naturalWidth', 0);
  await page.mouse.move(0, 0);
  await shoot(page, 'page-light');
  expect((await stat('test-results/page-light.png')).size).toBeLessThan(MOST_BYTES);
  await picture(page, 'page');
  await accessible(page);

  await page.setViewportSize({ width: 360, height: 780 });
  await expect(alice.row('Daniel'), 'colleagues come first').toBeInViewport({ ratio: 1 });
  await shoot(page, 'phone-light');
  await page.emulateMedia({ colorScheme: 'dark' });
  await alice.button('Your status').click();
  await alice.button('Busy').click();
  await expect(alice.status).toHaveText('Busy');
  await shoot(page, 'phone-status');
  await accessible(page);
  await alice.button('Close').click();
  await page.emulateMedia({ reducedMotion: 'reduce' });
  await alice.row('Daniel').click();
  await expect(page.getByRole('dialog')).toHaveCSS('animation-name', 'none');
  await expect(page.getByRole('dialog').getByRole('link', { name: 'Sales' })).toBeVisible();
  await shoot(page, 'phone-person');
  await accessible(page);
  await alice.button('Close').click();

  await page.setViewportSize(LAPTOP);
  await shoot(page, 'page-dark');
  await alice.button('Dense view').click();
  await expect(alice.row('Zoë'), 'the whole company fits').toBeInViewport();
  await alice.openDeveloperTools();
  await shoot(page, 'page-dense');
  await node.kill();
  await expect(page.locator('#stale')).toBeVisible();
  await shoot(page, 'page-lost');
  await accessible(page);
});

test('the choice of a person; long names and notes stay in their places, and names stay text', async ({ node, open }) => {
  const alice = await open('');
  const { page } = alice;
  await expect(page.getByRole('list').getByRole('link')).toHaveCount(4);
  await shoot(page, 'choose');
  await accessible(page);

  const long = 'Wolfeschlegelsteinhausenbergerdorff'.repeat(3);
  const names = ['Ana María de la Cruz García y Rodríguez (on leave)', 'عبد الرحمن بن محمد', long, '<img src=x> & <b>Eve</b>'];
  const people = samples(names.length).map((sample, i) => ({ ...sample, name: names[i], title: i === 2 ? long : sample.title }));
  await node.import(people);
  await new Application(node.url).publish(people[0].id, { source: 'note', note: `${'W'.repeat(200)}\n1\n2\n3` });
  await page.goto(`${node.url}/?as=alice&simulate=no`);
  await connected(alice);
  await expect(alice.row('Ana').locator('.avatar')).toHaveText('AR');
  await expect(alice.row('Eve').locator('.name')).toHaveText(names[3]);
  for (const width of [1180, 320]) {
    await page.setViewportSize({ width, height: 700 });
    await shoot(page, `long-${width}`);
    expect(await page.locator('.row').evaluateAll(misplaced)).toEqual([]);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(width);
  }
});

/** The parts of rows that lie over another part, or beyond their row. */
function misplaced(rows: Element[]): string[] {
  return rows.flatMap((row) => {
    const parts = [...row.querySelectorAll('.avatar, .name, .tag, .detail, .status, .seen, .note, .place, .marks')].filter((part) => part.clientWidth && part.clientHeight);
    const boxes = parts.map((part) => part.getBoundingClientRect());
    const { right, bottom } = row.getBoundingClientRect();
    const over = (a: DOMRect, b: DOMRect) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
    return parts.filter((_, i) => boxes[i].right > right || boxes[i].bottom > bottom || boxes.some((box) => over(box, boxes[i]))).map((part) => part.className);
  });
}
