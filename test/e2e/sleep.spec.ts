// A page that its browser freezes says so, for the browser goes on answering the node.
import { Application } from './application';
import { connected, expect, test } from './windows';

test('a frozen or closed page is gone for others, who see since when', async ({ node, open }) => {
  await new Application(node.url).setPolicy({ grace: 'PT5S' });
  const [alice, bob] = await Promise.all([open('alice', { prepare: (page) => page.clock.install() }), open('bob')]);
  await connected(alice, bob);
  await expect(alice.statusOf('bob')).toHaveText('Available');
  const seen = alice.row('bob').locator('.seen');

  // What the browser tells a page; headless it freezes none.
  await bob.page.evaluate(() => document.dispatchEvent(new Event('freeze')));
  await expect(alice.statusOf('bob')).toHaveText('Offline');
  await expect(seen).toHaveText(/^Last seen (just now|1 min ago)$/);

  await bob.page.evaluate(() => document.dispatchEvent(new Event('resume')));
  await expect(alice.statusOf('bob')).toHaveText('Available');
  await expect(seen).toBeEmpty();

  await bob.page.close();
  await expect(alice.statusOf('bob')).toHaveText('Offline');
  await alice.page.clock.fastForward('20:30');
  await expect(seen).toHaveText(/^Last seen 2\d min ago$/);
});
