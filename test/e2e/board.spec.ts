// A wall display, which has a read-only key and nobody to look after it.
import { accessible, shoot } from './looks';
import { connected, expect, test } from './windows';

test('a board shows changes, turns its pages, opens while the node is away, and ends with its key', { tag: '@integration' }, async ({ node, open }) => {
  const bob = await open('bob');
  await connected(bob);
  const key = await node.command('keys', 'create', 'wall', '--scope', 'read');
  const urls: string[] = [];
  const wall = await open(`#board&key=${key}`, {
    viewport: { width: 1600, height: 900 },
    serviceWorkers: 'allow',
    prepare: (page) => page.on('request', (request) => urls.push(request.url())).clock.install(),
  });
  const { page } = wall;
  await wall.button('Stay on this page').click();
  await bob.button('Busy').click();
  await expect(wall.statusOf('Bob Baker')).toHaveText('Busy');
  await expect(page.locator('.row img').first()).toBeVisible();
  await shoot(page, 'board');
  await accessible(page);

  await wall.button('Stay on this page').click();
  await page.setViewportSize({ width: 1024, height: 600 });
  await expect(page.locator('#board-page')).toContainText('of 3');
  await expect(async () => {
    await page.clock.fastForward(6_000);
    await expect(wall.row('Zoë'), 'the last page comes by itself').toBeVisible({ timeout: 500 });
  }).toPass({ intervals: [0], timeout: 60_000 });
  await bob.page.getByRole('navigation').getByRole('link', { name: /^Design/ }).click();
  await bob.page.getByRole('link', { name: 'Board view' }).click();
  await expect(bob.names).toHaveCount(5);
  await expect.poll(async () => (await bob.row('Oskar').boundingBox())!.y, 'a small team fills the board').toBeGreaterThan(400);
  await shoot(bob.page, 'board-team');
  await page.getByRole('searchbox').fill('bob');
  await expect(wall.names).toHaveText(['Bob Baker']);

  await page.evaluate(() => navigator.serviceWorker.ready);
  await node.kill();
  await expect(wall.statusOf('Bob Baker')).toHaveText('Last known: Busy');
  await page.reload();
  await expect(wall.link).toHaveText(/No connection yet|Connecting/);
  await node.run();
  await expect(wall.row('Bob Baker')).toBeVisible({ timeout: 60_000 });
  expect(urls.filter((url) => url.split('#')[0].includes(key))).toEqual([]);

  await node.command('keys', 'revoke', 'wall');
  await expect(page.getByRole('heading', { name: 'key is not accepted' })).toBeVisible();
  await expect(wall.names).toHaveCount(0);
});
