// As many contacts as a user may watch.
import { samples } from '../../web/src/directory';
import { Application, HOME } from './application';
import { expect, test } from './windows';

test('5,000 contacts all get their state; the last one comes to the top, and is found', async ({ node, open }) => {
  const { page, counts } = await open('alice&contacts=5000');
  await expect(counts).toHaveText(['5,000 offline'], { timeout: 60_000 });
  const last = samples(4997, HOME).at(-1)!;
  await new Application(node.url).publish(last.id, { availability: 'Available' });
  await expect(counts).toHaveText(['1 available', '4,999 offline']);
  const rows = page.locator('presence-list .row');
  await expect(rows.first()).toContainText(last.name);
  await page.getByRole('listbox').press('End');
  await expect(page.locator('[aria-selected=true][aria-posinset="5000"]')).toBeInViewport();
  expect(await rows.count()).toBeLessThan(30);
  await page.getByRole('searchbox').fill(last.name.toUpperCase());
  await expect(rows).toContainText([last.name]);
  await expect(counts).toHaveText(['1 available']);
  await expect(page.getByRole('alert')).toHaveCount(0);
});
