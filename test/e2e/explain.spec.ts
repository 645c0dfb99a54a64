// Why somebody is shown so, and their own half of a bug report.
import { readFile } from 'node:fs/promises';
import { accessible, shoot } from './looks';
import { connected, expect, test } from './windows';

test('the panel explains now, a viewer, and a moment of the timeline', async ({ open }) => {
  const alice = await open('alice', { reducedMotion: 'reduce' });
  const { page } = alice;
  const summary = page.locator('#why-summary');
  await expect(alice.status).toHaveText('Available');
  await alice.openDeveloperTools();
  for (const [button, status] of [['Call', 'In a call'], ['Appear away', 'Away']]) {
    await alice.button(button).click();
    await expect(alice.status).toHaveText(status);
  }
  await alice.row('bob').click();
  await alice.button('Block').click();
  await expect(alice.button('Unblock')).toBeVisible();
  await alice.button('What they see of you').click();
  await expect(summary).toHaveText(/^You are shown as “Away”. You chose this status. This lasts until/);
  await expect(page.locator('[data-outcome=won]')).toContainText('Away');
  await expect(page.locator('[data-outcome=lost]')).toContainText([/^A call.*Overruled$/, /^This browser Available.*Overruled$/]);
  await expect(page.locator('#why-view')).toContainText(/Offline.*block/);
  expect(await page.locator('#why').innerText(), 'ids and jargon stay behind the details').not.toMatch(/web-\d|page-call|8:orgid|the user|InACall/);
  await page.getByText('Details').click();
  await expect(page.locator('#why-details')).toContainText(/call page-call.*blocks 8:orgid:b0b00000/);
  await page.getByText('Details').click();
  await shoot(page, 'why-light');

  await page.locator('#why-entries label', { hasText: 'In a call' }).last().click();
  await expect(summary).toContainText('you were shown as “In a call”. You were in a call.');
  await expect(page.locator('#why-next')).toContainText('Away at');
  await page.keyboard.press('ArrowDown');
  await expect(summary).toContainText('Available');
  await page.setViewportSize({ width: 340, height: 740 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await shoot(page, 'why-phone');
  await accessible(page);
  expect(await page.locator('#why').evaluate((panel) => panel.scrollWidth - panel.clientWidth)).toBe(0);
  await page.getByRole('slider').press('End');
  await expect(summary).toHaveText(/^You are shown as “Away”/);
});

test('a bug report has clock, connection and messages, no token and no note, and needs no node', async ({ node, open }) => {
  const late = 600_000;
  const alice = await open('alice', {
    reducedMotion: 'reduce', permissions: ['clipboard-read', 'clipboard-write'], prepare: (page) => page.clock.setSystemTime(Date.now() - late),
  });
  const { page } = alice;
  const text = page.getByRole('textbox', { name: 'Bug report' });
  await connected(alice);
  await alice.share('at the dentist');
  await expect(page.locator('#changes')).toContainText('dentist');
  await alice.button('Why?').click();
  await alice.button('Bug report').click();
  await expect(text).toHaveValue(/Clock/);
  await alice.button('Copy').click();
  await expect(page.locator('#report-done')).toHaveText('Copied.');
  const copied = await page.evaluate(() => navigator.clipboard.readText());
  expect(Number(/(\d+) ms behind/.exec(copied)![1]) / late).toBeCloseTo(1, 0);
  expect(copied).toMatch(/Endpoint web-.*publish note.*received\n.*Available\/Available A\d+.*shows\n.*b0b00000\S+ Offline/s);
  expect(copied).not.toMatch(/eyJ|dentist/);
  await shoot(page, 'report');

  await page.keyboard.press('Escape');
  await node.kill();
  await expect(alice.link).not.toHaveAttribute('data-status', 'connected');
  await page.keyboard.press('Enter');
  const [file] = await Promise.all([page.waitForEvent('download'), alice.button('Save').click()]);
  expect(await readFile(await file.path(), 'utf8')).toMatch(/No answer.*waiting, no_answer/s);
});

test('the panel names the connector and the API key behind a calendar', async ({ node, open }) => {
  const key = await node.command('keys', 'create', 'mail-server', '--scope', 'sources,read');
  await node.command('publish', '--server', node.url, '--token', key, '--user', 'alice', '--key', 'work', '--entry', 'meeting,1m ago,in 1h');
  const alice = await open('alice');
  await alice.button('Why?').click();
  await expect(alice.page.locator('[data-outcome=won]')).toContainText('Your calendar (work, mail-server)');
});
