// Pages that were opened before an upgrade go on with the node that comes after it.
import { Node } from './node';
import type { Locator } from '@playwright/test';
import { expect, test as base, Window } from './windows';

class FirstRelease extends Window {
  override row(login: string): Locator {
    return this.page.locator(`.person[data-login=${login}]`);
  }
}

const test = base.extend({
  node: async ({}, use) => {
    const node = await Node.start(process.env.ROLLCALL_RELEASE ?? '');
    await use(node);
    await node.stop();
  },
});

test('pages of the first release work with a node of today', async ({ node, open }) => {
  const alice = new FirstRelease((await open('alice')).page);
  const bob = new FirstRelease((await open('bob')).page);
  for (const { status } of [alice, bob]) await expect(status).toHaveText('Available');
  await alice.button('Do not disturb').click();
  await expect(bob.statusOf('alice')).toHaveText('Do not disturb');

  await node.kill();
  await node.run();
  for (const { link } of [alice, bob]) await expect(link).toHaveText(/^Connected again/, { timeout: 30_000 });
  await expect(bob.statusOf('alice'), 'what was stored before').toHaveText('Do not disturb');
  await alice.button('Busy').click();
  await expect(bob.statusOf('alice')).toHaveText('Busy');
  await bob.share('after the upgrade');
  await expect(alice.row('bob').locator('.note')).toHaveText('after the upgrade');

  const carol = await open('carol'); // with today's page
  await expect(carol.statusOf('alice')).toHaveText('Busy');
  await carol.button('Be right back').click();
  await expect(alice.statusOf('carol')).toHaveText('Be right back');
});
