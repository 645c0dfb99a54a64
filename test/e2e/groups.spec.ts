// What the page asks its node for.
import { readFileSync } from 'node:fs';
import type { Page } from '@playwright/test';
import { Application } from './application';
import { shoot } from './looks';
import { samples } from './samples';
import { expect, test } from './windows';

interface Watch {
  group: string;
  size: number;
  availabilities?: string[];
}

/** Keeps the watches of groups that the page has open, by name. */
function follow(page: Page, watches: Map<string, Watch>): void {
  page.on('websocket', (socket) =>
    socket.on('framesent', ({ payload }) => {
      const {
        type,
        watch,
        group,
        size = 0,
        availabilities,
      } = JSON.parse(String(payload)) as Watch & { type: string; watch: string };
      if (type === 'watchGroup') watches.set(watch, { group, size, ...(availabilities?.length && { availabilities }) });
      if (type === 'unwatchGroup') watches.delete(watch);
    }),
  );
}

test('the first view watches what the load tester says it does', async ({ node, open }) => {
  const lines = samples(200).map(({ id, name }, i) => `${id},${name},Team ${i % 20}`);
  await node.command(
    'directory',
    'import',
    await node.write('people.csv', ['objectId,displayName,department', ...lines].join('\n')),
  );
  const application = new Application(node.url);
  for (const { id } of samples(30)) await application.publish(id, { availability: 'Away' });
  const watches = new Map<string, Watch>();
  await open('alice&simulate=no#everybody', {
    viewport: { width: 1440, height: 900 },
    prepare: (page) => Promise.resolve(follow(page, watches)),
  });
  const firstView = () => ({
    otherTeams: [...watches.values()].filter(({ group, size }) => group !== '*' && size === 0).length,
    everybody: [...watches.values()]
      .filter(({ group }) => group === '*')
      .map(({ group: _, ...window }) => window)
      .sort((a, b) => a.size - b.size),
  });
  const simulated = JSON.parse(
    readFileSync(new URL('../../load/run/firstview.json', import.meta.url), 'utf8'),
  ) as ReturnType<typeof firstView>;
  await expect.poll(firstView).toEqual(simulated);
  expect(watches.size).toBe(simulated.otherTeams + simulated.everybody.length);
});

test('a search that finds no person offers the teams of that name', async ({ node, open }) => {
  const [{ id, name }] = samples(1);
  const file = await node.write('people.csv', `objectId,displayName,memberOf\n${id},${name},First aiders`);
  await node.command('directory', 'import', '--groups', 'column', file);
  const alice = await open('alice&simulate=no#everybody');
  await alice.page.getByRole('searchbox').fill('aiders');
  const team = alice.page.locator('.people').getByRole('link', { name: 'First aiders' });
  await expect(team).toBeVisible();
  await shoot(alice.page, 'found-teams');
  await alice.page.setViewportSize({ width: 360, height: 780 });
  await shoot(alice.page, 'found-teams-phone');
  await team.click();
  await expect(alice.names).toHaveText([name]);
});
