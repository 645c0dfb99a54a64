// A hidden page is quiet, unless it has to act on a change.
import type { Page } from '@playwright/test';
import { Application } from './application';
import { samples } from './samples';
import { connected, expect, setHidden, test } from './windows';

const HELD = 4_000; // ms in which a change would have arrived, with its pacing
const SOON = { timeout: 5_000 }; // far less than the 25 s for which a node holds a change

/** What has passed on the connection that the tabs share. */
class Wire {
  quiet = false;
  /** The types of the frames that have arrived, other than pongs. */
  received: string[] = [];

  follow(page: Page): Promise<void> {
    page.on('websocket', (socket) => {
      let saidQuiet = false;
      socket.on('framesent', ({ payload }) => {
        const { type, quiet = false } = JSON.parse(String(payload)) as { type: string; quiet?: boolean };
        if (type === 'ping') saidQuiet = quiet;
      });
      socket.on('framereceived', ({ payload }) => {
        const { type } = JSON.parse(String(payload)) as { type: string };
        if (type === 'pong') this.quiet = saidQuiet;
        else this.received.push(type);
      });
    });
    return Promise.resolve();
  }
}

test('a hidden page gets no updates, is current on return, and tells at once who is available', async ({
  node,
  open,
}) => {
  const [{ id, name }] = samples(1);
  await node.command('directory', 'import', await node.write('people.csv', `objectId,displayName\n${id},${name}`));
  const application = new Application(node.url);
  await application.publish(id, { availability: 'Away' });
  const wire = new Wire();
  const alice = await open('alice&simulate=no#everybody', { prepare: (page) => wire.follow(page) });
  await connected(alice);
  await alice.row(name).click(); // the row is in a group's frames, and the card in batches
  const card = alice.page.locator('#person-status');
  await expect(card).toHaveText(/^Away/);

  await setHidden(alice, true);
  await expect.poll(() => wire.quiet).toBe(true);
  wire.received = [];
  await application.publish(id, { availability: 'Busy' });
  await alice.page.waitForTimeout(HELD);
  expect(wire.received.filter((type) => type === 'batch' || type === 'group')).toEqual([]);
  await expect(alice.statusOf(name)).toHaveText('Away');
  await expect(alice.page.getByText('Last known')).toHaveCount(0);

  await setHidden(alice, false);
  await expect(alice.statusOf(name)).toHaveText('Busy', SOON);
  await expect(card).toHaveText(/^Busy/, SOON);

  await alice.button('Tell me when they are available').click();
  await setHidden(alice, true);
  await alice.page.waitForTimeout(7_000); // longer than a page waits before it goes quiet
  await application.publish(id, { availability: 'Available' });
  await expect(alice.page.getByRole('alert')).toHaveText(`${name} is available`, SOON);
  await expect.poll(() => wire.quiet, 'nobody is awaited any more').toBe(true);

  await application.publish('a11ce000-6c1f-4f0e-a9be-000000000001', { availability: 'Busy', activity: 'InACall' });
  await expect(alice.page).toHaveTitle(/In a call/, SOON);

  const second = await open('alice&simulate=no#everybody', { beside: alice });
  await expect.poll(() => wire.quiet, 'another tab is visible').toBe(false);
  await second.page.close();
  await expect.poll(() => wire.quiet, 'that tab is closed').toBe(true);
});
