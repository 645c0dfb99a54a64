// Finding people: long lists, search, teams, filters and favourites.
import { Application } from './application';
import { shoot } from './looks';
import { samples } from './samples';
import { connected, expect, test } from './windows';

test('5,000 people are counted; the last one is reached, filtered and found; only those in sight are sent', async ({ node, open }) => {
  const people = samples(4999);
  const last = people.at(-1)!;
  last.name = 'Zygmunt Żak';
  const lastOffline = people.at(-2)!;
  lastOffline.name = 'Zyta Zych';
  await node.import(people);
  let received = 0;
  const alice = await open('alice&simulate=no#everybody', {
    prepare: async (page) => page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (received += payload.length))),
  });
  const { page, counts, names } = alice;
  await expect(counts).toHaveText(['1 available', '4,999 offline'], { timeout: 60_000 });
  const application = new Application(node.url);
  await application.publish(last.id, { availability: 'Away' });
  await application.publish(last.id, { source: 'location', key: 'manual', locationType: 'remote' });
  await expect(counts).toHaveText(['1 available', '1 away', '4,998 offline']);
  await expect(names.nth(1), 'those who are online come first').toHaveText(last.name);
  await expect(names.nth(2)).toContainText('Ada');
  await shoot(page, 'online-first');
  await page.getByRole('listbox').press('End');
  await expect(page.locator('[aria-selected=true][aria-posinset="5000"]')).toContainText(lastOffline.name);
  await expect(alice.row(lastOffline.name)).toBeInViewport();
  expect(await names.count()).toBeLessThan(30);

  for (const filter of ['1 away', '1 remote']) {
    await alice.filter(filter).click();
    await expect(names).toHaveText([last.name]);
    await alice.filter(filter).click();
    await expect(names.nth(2)).toContainText('Ada');
  }
  expect(received, '5,000 states would be over 500 kB').toBeLessThan(150_000);
  await page.getByRole('searchbox').fill('ZYG zak');
  await expect(names).toHaveText([last.name]);
  await expect(counts).toHaveText(['1 away']);
  await expect(page.getByRole('alert')).toHaveCount(0);
});

test('a team has its members and a live count; favourites follow the person to another browser', async ({ open }) => {
  const alice = await open('alice#everybody');
  const teams = alice.page.getByRole('navigation');
  await teams.getByRole('link', { name: /^Design \d of 5 available/ }).click();
  await expect(alice.names).toHaveText(['Carol Cooper', 'Inès Marchand', 'Kenji Aoyama', 'Luana Teixeira', 'Oskar Brandt']);
  await alice.row('Kenji').click();
  const card = alice.page.getByRole('dialog', { name: 'Kenji Aoyama' });
  await expect(card.getByRole('link', { name: '@' })).toHaveAttribute('href', 'mailto:kenji.aoyama@simulated.example');
  await expect(card.getByRole('link', { name: '+1 416' })).toHaveAttribute('href', 'tel:+14165550112');
  const inTokyo = [-1, 0, 1].map((m) => new Date(Date.now() + m * 60_000).toLocaleTimeString('en-GB', { timeStyle: 'short', timeZone: 'Asia/Tokyo' }));
  await expect(card).toContainText(new RegExp(`(${inTokyo.join('|')}) local time`));
  await alice.button('Favourite').click();
  await expect(alice.button('Favourite')).toHaveAttribute('aria-pressed', 'true');

  const elsewhere = await open('alice#favourites');
  await expect(elsewhere.names).toHaveText(['Kenji Aoyama']);
  await elsewhere.row('Kenji').getByRole('img', { name: 'Favourite' }).click();
  await expect(elsewhere.page.getByText('No favourites yet')).toBeVisible();
});

test('with the directory off, colleagues add each other by a link', async ({ node, open }) => {
  await node.command('directory', 'off', '--yes');
  const [alice, bob] = await Promise.all([open('alice&simulate=no#'), open('bob&simulate=no#')]);
  await alice.page.evaluate((hash) => (location.hash = hash), new URL(await bob.page.getByLabel('Your link').inputValue()).hash);
  await alice.button('Add').click();
  await connected(alice);
  await bob.button('Busy').click();
  await expect(alice.statusOf('Bob Baker')).toHaveText('Busy');
});

test('an open page follows the directory off and on; a blocked person who is no longer listed has no name', async ({ node, open }) => {
  const alice = await open('alice#everybody');
  const teams = alice.page.getByRole('navigation');
  await alice.row('Amara').click();
  await alice.button('Block').click();
  await expect(alice.button('Unblock')).toBeVisible();
  await alice.button('Close').click();
  await node.command('directory', 'off', '--yes');
  await expect(alice.page.getByText('Nobody is here yet')).toBeVisible();
  await expect(teams.getByRole('link', { name: 'Design' })).toHaveCount(0);
  await node.command('directory', 'on');
  const [person] = samples(1);
  await node.import([person]);
  await expect(alice.row(person.name)).toBeVisible();
  await alice.button('Settings').click();
  await expect(alice.page.locator('#blocked')).toHaveText(/^Colleague \w+Unblock$/);
  alice.problems.splice(0, Infinity, ...alice.problems.filter((text) => !/status of 40[34]/.test(text))); // reads while the directory was off
});
