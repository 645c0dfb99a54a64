// The admin page, on a cluster of three nodes.
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, test, type Browser, type BrowserContextOptions, type Page } from '@playwright/test';
import { Application } from './application';
import { accessible, shoot } from './looks';
import { freePorts, Node } from './node';
import { connected, Window } from './windows';

const ALICE = 'a11ce000-6c1f-4f0e-a9be-000000000001';
const BOB = 'b0b00000-6c1f-4f0e-a9be-000000000002';
const MARKUP = '<img src=x onerror=alert(1)>';
const tokens = { read: 'read-0123456789abcdef', helpdesk: 'desk-0123456789abcdef', full: 'full-0123456789abcdef' };

const nodes: Node[] = [];
let directory: string;
let windows: Window[] = [];

const writeTokens = (roles: (keyof typeof tokens)[]) =>
  writeFile(path.join(directory, 'tokens'), roles.map((role) => `${role}-1 ${role} ${tokens[role]}\n`).join(''), { mode: 0o600 });

test.beforeAll(async () => {
  directory = await mkdtemp(path.join(tmpdir(), 'rollcall-admin-'));
  await writeTokens(['read', 'helpdesk', 'full']);
  const seed = `127.0.0.1:${(await freePorts(1))[0]}`;
  for (const [i, membership] of ['--gossip-listen', '--join', '--join'].entries()) {
    nodes.push(await Node.start(undefined, membership, seed, '--name', `n${i + 1}`, '--drain-timeout', '0s', '--no-fsync',
      '--dev', '--dev-key', path.join(directory, 'dev-key'), '--admin-token-file', path.join(directory, 'tokens')));
  }
  await nodes[0].command('health', '--wait', '90s');
});

test.afterEach(async () => {
  const opened = windows;
  windows = [];
  for (const { page } of opened) await page.context().close();
  // A browser reports each refusal in its console, and the tests provoke some.
  expect(opened.flatMap(({ problems }) => problems).filter((text) => !/status of 40[01]/.test(text)), 'errors in the console').toEqual([]);
});

test.afterAll(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.kill().then(() => node.stop())));
  await rm(directory, { recursive: true, force: true });
});

async function open(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Window> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, locale: 'en-GB', reducedMotion: 'reduce', serviceWorkers: 'block', ...options });
  const window = new Window(await context.newPage());
  windows.push(window);
  await window.page.goto(url);
  return window;
}

async function signIn(page: Page, token: string): Promise<void> {
  await expect(page.getByLabel('Admin token')).toBeFocused();
  await page.getByLabel('Admin token').fill(token);
  await page.keyboard.press('Enter');
}

/** Checks the page with axe and photographs it. */
async function inspect(page: Page, name: string, colorScheme: 'light' | 'dark'): Promise<void> {
  await page.emulateMedia({ colorScheme });
  await accessible(page);
  await page.screenshot({ path: `test-results/admin-${name}.png`, fullPage: true });
}

const member = (page: Page, name: string) => page.getByRole('row', { name: new RegExp(`^${name}`) });
const region = (page: Page, name: string) => page.getByRole('region', { name });

test('a help desk finds out why a person is shown so, and locks them out', { tag: '@integration' }, async ({ browser }) => {
  const alice = await open(browser, `${nodes[1].url}/?as=alice#accounts`);
  const bob = await open(browser, `${nodes[2].url}/?as=bob#accounts`);
  await connected(alice, bob);
  await nodes[0].import([{ id: '5a3b1e00-6c1f-4f0e-a9be-000000000001', name: `Alison ${MARKUP}`, title: MARKUP }]);
  await new Application(nodes[0].url).publish(ALICE, { availability: 'Busy', activity: 'InACall' });
  await expect(alice.status).toHaveText('In a call');
  await alice.share(MARKUP);
  await alice.button('Appear away').click();
  await expect(bob.statusOf('alice')).toHaveText('Away');

  const desk = await open(browser, nodes[0].admin, { locale: 'de-DE', timezoneId: 'Asia/Tokyo' }); // the page is in English all the same
  const { page } = desk;
  const summary = page.locator('#why-summary');

  await test.step('find her by keyboard', async () => {
    await signIn(page, `helpdesk-1 helpdesk ${tokens.helpdesk} `);
    await page.getByRole('link', { name: 'People', exact: true }).press('Enter');
    await expect(page.getByRole('searchbox')).toBeFocused();
    await page.keyboard.type('ali\n');
    await expect(page.getByText(/^\d+ found$/)).toBeVisible();
    await expect(page.getByRole('list', { name: 'People' })).toContainText(`Alison ${MARKUP}`);
    await page.getByRole('link', { name: 'Alice Archer' }).press('Enter');
    await expect(page.getByRole('heading', { name: 'Alice Archer' })).toBeFocused();
    await page.getByRole('link', { name: 'Why they are shown' }).press('Enter');
    await expect(page.getByRole('heading', { name: 'Alice Archer' })).toBeFocused();
  });

  await test.step('her status, devices and deliveries', async () => {
    await expect(summary).toContainText('Shown as “Away”. They chose this status.');
    await expect(page.locator('[data-outcome=won]')).toContainText('Their choice Away');
    await expect(page.locator('[data-outcome=lost]').first()).toContainText('In a call');
    await expect(region(page, 'Devices')).toContainText(/Browser .*connected since.*Node n2/);
    await page.getByText('What it was sent about').click();
    await expect(region(page, 'Devices').getByRole('row', { name: 'Bob Baker' })).toContainText('Available');
    const bobIn = (table: string) => page.getByRole('group', { name: table }).getByRole('row', { name: 'Bob Baker' });
    await expect(bobIn('Watchers')).toContainText(/n3(received|not confirmed)/);
    await expect(bobIn('Lists and rooms')).toContainText('Everybody');
    await expect(region(page, 'Why this status')).not.toContainText(/InACall|\bYour\b|preferred status/);
    await expect(page.locator('main img')).toHaveCount(0);
    await inspect(page, 'person', 'light');
  });

  await test.step('earlier, and as a colleague sees it', async () => {
    await page.locator('#why-entries label', { hasText: 'In a call' }).last().click();
    await expect(summary).toContainText('shown as “In a call”');
    await page.getByLabel('At a past time').fill('2001-01-01T09:00');
    await desk.button('Explain').click();
    await expect(page.getByRole('alert')).toContainText('history');
    await desk.button('Now').click();
    await page.getByLabel('As seen by').fill('bob@home.example');
    await page.keyboard.press('Enter');
    await expect(page.locator('#why-view')).toContainText('Bob Baker sees “Away”.');
  });

  await test.step('what is hot leads back to her', async () => {
    await page.getByRole('link', { name: 'What is hot' }).click();
    await expect(region(page, 'Users')).toContainText('Alice Archer');
    await inspect(page, 'hot', 'dark');
    // The focus moves as the profile appears. Any later, it would be taken from where the operator has put it.
    const focused = await page.getByRole('link', { name: 'Alice Archer' }).evaluate((link: HTMLElement) => new Promise((resolve) => {
      const report = () => document.querySelector('.lookup') && resolve(document.activeElement!.tagName);
      new MutationObserver(report).observe(document.body, { childList: true, subtree: true });
      link.click();
    }));
    expect(focused).toBe('H2');
  });

  await test.step('disconnect and revoke, each after a confirmation', async () => {
    await desk.button('Revoke tokens…').press('Enter');
    await page.keyboard.press('Escape');
    await expect(desk.button('Revoke tokens…')).toBeFocused();
    expect(await nodes[0].command('revoke', '--list')).not.toContain(ALICE);

    await desk.button('Disconnect…').click();
    await desk.button('Disconnect').click();
    await expect(page.getByText('Closed 1 connection.')).toBeVisible();

    await desk.button('Revoke tokens…').click();
    await page.getByLabel('Reason').fill(MARKUP);
    await inspect(page, 'revoke', 'dark');
    await page.keyboard.press('Enter');
    await expect(page.locator('#revocation')).toContainText(`Reason: ${MARKUP}`);
    await expect(alice.link).toHaveAttribute('data-status', 'waiting'); // for a token that the node accepts
    await expect(page.getByRole('button', { name: /Lift|Revoke/ })).toHaveCount(0);
  });

  await test.step('an operator with full rights follows the link and lifts it', async () => {
    const operator = await open(browser, page.url(), { viewport: { width: 360, height: 740 } });
    await signIn(operator.page, tokens.full);
    await operator.button('Lift the revocation…').click();
    await operator.button('Lift').click();
    await expect(operator.button('Revoke tokens…')).toBeVisible();
    expect(await nodes[2].command('revoke', '--list')).not.toContain(ALICE);
    expect(await operator.page.evaluate(() => document.documentElement.scrollWidth)).toBe(360);
    await operator.page.screenshot({ path: 'test-results/admin-phone.png', fullPage: true });
  });
});

test('a token decides what is offered, stays in its tab, and can be withdrawn', async ({ browser }) => {
  const { page } = await open(browser, `${nodes[0].admin}/#people`);
  await signIn(page, 'not-one-of-the-tokens');
  await expect(page.getByRole('alert')).toHaveText('This is not one of the node’s admin tokens.');
  await accessible(page);
  await shoot(page, 'admin-sign-in');
  await signIn(page, tokens.read);
  await expect(page.getByText('“People” needs a token with the role helpdesk.')).toBeVisible();
  await expect(page.getByRole('navigation').getByRole('link')).toHaveText(['Cluster']);

  await page.reload();
  await expect(page.locator('#operator')).toHaveText('read-1 read only');
  expect(JSON.stringify(await page.context().storageState()) + page.url()).not.toContain(tokens.read);

  await writeTokens(['helpdesk', 'full']);
  await nodes[0].command('reload');
  await expect(page.getByRole('alert')).toHaveText('The node no longer accepts your token.');
  await signIn(page, tokens.full);
  await page.getByRole('button', { name: 'Sign out' }).click();
  await expect(page.getByLabel('Admin token')).toBeEmpty();
  expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
});

test('the page plots the load, and says when a member or its own node does not answer', { tag: '@integration' }, async ({ browser }) => {
  const bob = await open(browser, `${nodes[1].url}/?as=bob#accounts`);
  await connected(bob);
  const { page } = await open(browser, `${nodes[0].admin}/#cluster`);
  await signIn(page, tokens.full);
  await expect(page.getByRole('heading', { level: 1 })).toHaveText(/^The cluster is (well|degraded)$/); // a busy machine delivers slowly
  await expect(member(page, 'n3')).toContainText('ready');
  const application = new Application(nodes[0].url);
  let publishes = 0;
  await expect(async () => {
    await application.publish(BOB, publishes++ % 2 ? { availability: 'Busy', activity: 'InACall' } : { availability: 'Available' });
    for (const plot of ['Connections', 'Publishes', 'Deliveries', 'Delivery latency']) {
      expect(await page.getByRole('img', { name: plot }).getAttribute('aria-label')).toMatch(/between .* and (?!0$)/);
    }
  }).toPass({ intervals: [200] });
  await inspect(page, 'cluster', 'dark');

  nodes[2].setFrozen(true);
  await expect(member(page, 'n3')).toContainText(/does not answer|dead/);
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('The cluster is degraded');
  await expect(page.getByText('There are no current figures from n3.')).toBeVisible();
  await expect(region(page, 'Outside systems').getByRole('listitem').filter({ hasText: 'members' })).toContainText('failing');
  await shoot(page, 'admin-degraded');
  await page.getByRole('link', { name: 'What is hot' }).click();
  await expect(page.getByText('Node n3 is missing from this answer')).toBeVisible();

  await page.getByRole('link', { name: 'Cluster' }).click();
  nodes[0].setFrozen(true);
  await expect(page.getByRole('alert')).toContainText('The node did not answer.');
  await expect(page.getByRole('heading', { level: 1 })).toHaveText('The cluster’s health is unknown');
  await inspect(page, 'unanswered', 'light');
  nodes[0].setFrozen(false);
  await expect(page.getByRole('alert')).toHaveCount(0);
});
