// Pages that were opened before an upgrade go on with the node that comes after it.
import { Node } from './node';
import type { Locator } from '@playwright/test';
import { release } from './programs.mjs';
import { expect, test as base, Window } from './windows';

const BUILD_TIME = 15 * 60_000; // of a release, the first time

class FirstRelease extends Window {
  override row(login: string): Locator {
    return this.page.locator(`.person[data-login=${login}]`);
  }
}

for (const { which, name, tag, Old, reconnected } of [
  { which: 'first', name: 'e9c1b2c', tag: '@long', Old: FirstRelease, reconnected: /^Connected again/ },
  { which: 'last', name: 'last', tag: '@integration', Old: Window, reconnected: /^Connected/ },
]) {
  const test = base.extend({
    node: [async ({}, use) => {
      const node = await Node.start(`${await release(name)}/bin/node`);
      await use(node);
      await node.stop();
    }, { scope: 'test', timeout: BUILD_TIME }],
  });

  test(`pages of the ${which} release work with a node of today`, { tag }, async ({ node, open }) => {
    const alice = new Old((await open('alice', { serviceWorkers: 'allow' })).page);
    const bob = new Old((await open('bob', { serviceWorkers: 'allow' })).page);
    for (const { status } of [alice, bob]) await expect(status).toHaveText('Available');
    await alice.button('Do not disturb').click();
    await expect(bob.statusOf('alice')).toHaveText('Do not disturb');

    await node.kill();
    for (const { link } of [alice, bob]) await expect(link).not.toHaveText(/^Connected/);
    await node.run();
    for (const { link } of [alice, bob]) await expect(link).toHaveText(reconnected);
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
}
