// Calendar links on the page, and what a connector reports about them.
import { accessible, shoot } from './looks';
import { connected, expect, test } from './windows';

test('a person pastes a calendar link, sees its problems and removes it', async ({ open, node }) => {
  const key = await node.command('keys', 'create', 'connectors', '--scope', 'connector');
  const asConnector = async (method: string, path: string, body?: object) => {
    const answer = await fetch(node.url + path, { method, headers: { Authorization: `Bearer ${key}`, 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
    expect(answer.status).toBe(200);
    return answer.json();
  };
  const alice = await open('alice', { timezoneId: 'Atlantic/Reykjavik', reducedMotion: 'reduce' });
  const { page, status } = alice;
  await connected(alice);
  await alice.button('Settings').click();
  const part = page.locator('#calendars');
  await expect(part).toContainText('Nothing reads calendar links here yet');
  await part.getByLabel('iCalendar link').fill('  webcal://Calendar.example.com/private-s3cret/basic.ics ');
  await alice.button('Add calendar').click();
  await expect(part.getByRole('listitem')).toContainText('calendar.example.com');
  await expect(part.getByLabel('iCalendar link')).toHaveValue('');
  expect(await page.content()).not.toContain('s3cret');

  await expect(page.getByText('Your time zone is now Atlantic/Reykjavik')).toBeVisible();
  await expect(page.getByRole('combobox', { name: 'Local time' })).toHaveValue('Atlantic/Reykjavik');

  const [{ id, user, url, timeZone }] = (await asConnector('GET', '/v1/calendar-links')).parts[0].links;
  expect(timeZone).toBe('Atlantic/Reykjavik');
  expect(url).toBe('https://calendar.example.com/private-s3cret/basic.ics');
  const hoursFromNow = (hours: number) => new Date(Date.now() + hours * 3_600_000).toISOString();
  await asConnector('POST', '/v1/publish', { user, source: 'calendar', key: id, entries: [{ kind: 'meeting', start: hoursFromNow(-1), end: hoursFromNow(1) }] });
  await expect(status).toHaveText(/In a meeting/);
  const since = `${new Date().toISOString().slice(0, 10)}T09:10:00Z`;
  const problems = [{ user, link: id, text: '401 <b>Unauthorized</b>', since }];
  await asConnector('PUT', '/v1/connectors/links', { process: 'a', subject: 'calendar', links: true, problemsTag: '1', problems });
  await asConnector('PUT', '/v1/connectors/phones', { process: 'a', subject: 'phone', failure: 'server: no answer', failingSince: since });
  await expect(part.getByRole('listitem')).toContainText(/Your calendar could not be read since .*9:10: 401 <b>Unauthorized<\/b>/);
  await expect(part).toContainText(/Desk phones have not been read since .*9:10/);
  for (const name of ['old', 'older']) {
    await asConnector('PUT', `/v1/connectors/${name}`, { process: 'a', subject: 'calendar', stopped: true });
  }
  await expect(part.getByText('Calendars have not been read')).toHaveCount(1);
  await asConnector('PUT', '/v1/connectors/caldav', { process: 'a', subject: 'calendar' });
  await expect(part.getByText('Calendars have not been read')).toHaveCount(0);
  await expect(part.getByRole('listitem')).not.toContainText(id);
  await expect(part).not.toContainText('Nothing reads');
  await accessible(page);
  await shoot(page, 'calendars');

  await alice.button('Close').click();
  await alice.button('Why?').click();
  await expect(page.locator('[data-outcome=won] .label')).toHaveText('Your calendar');
  await alice.button('Close').click();
  await alice.button('Settings').click();
  await page.getByLabel('Language').selectOption('Deutsch');
  await expect(part).toContainText(/Ihr Kalender konnte seit .*9:10 nicht gelesen werden: 401/);

  const gone = [{ user, link: id, text: '404 Not Found', code: 'link_gone', since }];
  await asConnector('PUT', '/v1/connectors/links', { process: 'a', subject: 'calendar', links: true, problemsTag: '2', problems: gone });
  const banner = page.locator('#calendar-banner');
  await page.reload();
  await expect(banner).toContainText('Ihr Kalender-Link funktioniert nicht');
  await shoot(page, 'calendar-banner');
  await banner.getByRole('button').click();
  await expect(part.getByText('Dieser Link funktioniert nicht mehr. Entfernen Sie ihn')).toBeInViewport();
  await part.getByText('Wo finde ich den Link?').click();
  await expect(part.getByText('Privatadresse im iCal-Format')).toBeVisible();
  await shoot(page, 'calendar-remedy');
  await part.getByRole('button', { name: /calendar\.example\.com/ }).click();
  await expect(part.getByRole('listitem')).toHaveCount(0);
  await expect(banner).toHaveCount(0);
  await expect(status).toHaveText('Verfügbar');
});
