// The page in production: three nodes behind a round-robin load balancer, below a path, and a real identity provider on
// another site. The provider rotates refresh tokens, and ends a session whose refresh token is used twice.
import { expect, test, type Page } from '@playwright/test';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { freePorts, Node } from './node';

const PREFIX = '/presence';
const TOKEN_LIFE = 4; // seconds

/** Passes each request to the next node. Requests for a token have their own turn, so that they never keep to one node. */
class Balancer {
  nodes: Node[] = [];
  /** The nodes that have answered with a renewed cookie. */
  readonly renewals: Node[] = [];
  private turns = { token: 0, other: 0 };

  readonly server = createServer((asked, answer) => {
    const [node, forwarded] = this.forward(asked);
    asked.pipe(forwarded).on('error', () => answer.destroy()).on('response', (got) => {
      if (asked.url!.endsWith('/session/token') && got.statusCode === 200 && got.headers['set-cookie']) this.renewals.push(node);
      if (answer.destroyed) got.destroy(); // the browser has gone, and pipeline would throw
      else pipeline(got, answer.writeHead(got.statusCode!, got.headers), () => {});
    });
  }).on('upgrade', (asked, outer) => {
    this.forward(asked)[1].on('error', () => outer.destroy()).on('response', () => outer.destroy()).on('upgrade', ({ headers }, inner) => {
      outer.write(`HTTP/1.1 101 Switching Protocols\r\n${Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`);
      if (outer.destroyed) inner.destroy(); // the browser has gone, and pipeline would throw
      else pipeline(outer, inner, outer, () => {});
    }).end();
    outer.on('error', () => {});
  }).listen(0, '127.0.0.1');

  private forward({ url, method, headers }: IncomingMessage) {
    const node = this.nodes[this.turns[url!.endsWith('/session/token') ? 'token' : 'other']++ % this.nodes.length]!;
    const target = node.url + (url!.startsWith(`${PREFIX}/`) ? url!.slice(PREFIX.length) : '/outside');
    return [node, request(target, { method, headers: { ...headers, host: new URL(node.url).host }, agent: false })] as const;
  }
}

async function signedIn(page: Page): Promise<void> {
  await expect(page.locator('#link')).toHaveAttribute('data-status', 'connected');
}

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
const signInLink = (page: Page) => page.getByRole('link', { name: 'Sign in', exact: true });

test('a session works at every node, in two tabs, until the user signs out', { tag: '@integration' }, async ({ context }, info) => {
  const balancer = new Balancer();
  await once(balancer.server, 'listening');
  const url = `http://localhost:${(balancer.server.address() as AddressInfo).port}${PREFIX}`;
  const provider = spawn(path.join(info.project.testDir, '../../tools/oidc/serve'),
    ['--redirect-uri', `${url}/session/callback`, '--token-life', `${TOKEN_LIFE}`], { stdio: ['ignore', 'pipe', 'ignore'] });
  const nodes: Node[] = [];
  try {
    const issuer = String((await once(provider.stdout, 'data'))[0]).trim();
    const secret = info.outputPath('secret');
    await writeFile(secret, 'secret\n');
    const seed = `127.0.0.1:${(await freePorts(1))[0]}`;
    for (const membership of [['--gossip-listen', seed], ['--join', seed], ['--join', seed]]) {
      nodes.push(await Node.start(undefined, ...membership, '--drain-timeout', '0s', '--no-fsync',
        '--issuer', issuer, '--audience', 'api://rollcall', '--tenant', 'example',
        '--page', '--page-url', url, '--page-client-id', 'rollcall', '--page-client-secret-file', secret,
        '--page-scope', 'Presence.Read.All Presence.ReadWrite', '--page-parameter', 'prompt=consent'));
    }
    balancer.nodes = nodes;
    const problems: string[] = [];
    context.on('weberror', (err) => problems.push(String(err.error())));
    context.on('console', (message) => void (/Content Security Policy|Trusted/.test(message.text()) && problems.push(message.text())));
    const [first, second] = [await context.newPage(), await context.newPage()];

    await test.step('sign in', async () => {
      await first.goto(`${url}/?from=mail`);
      await signInLink(first).click();
      await signedIn(first);
      expect(first.url()).toContain(`${url}/?from=mail`);
      const cookies = (await context.cookies()).filter(({ domain }) => domain === 'localhost');
      expect(cookies).toMatchObject([{ name: expect.stringMatching(/^__Host-/), httpOnly: true, secure: true, sameSite: 'Lax' }]);
    });

    await test.step('a second tab is signed in, and the page renews its token by itself', async () => {
      await second.goto(`${url}/`);
      await signedIn(second);
      await expect.poll(() => balancer.renewals.length, { timeout: 75_000, intervals: [100] }).toBeGreaterThan(0);
    });

    await test.step('both tabs ask at once when the token is due, without taking turns, and different nodes renew it', async () => {
      const before = balancer.renewals.length;
      const ask = (page: Page) => page.evaluate(() => Promise.all([1, 2, 3].map(async () =>
        (await fetch('session/token', { method: 'POST', headers: { 'Rollcall-Page': '1' } })).status)));
      while (balancer.renewals.length < before + 2 || new Set(balancer.renewals).size < 2) {
        expect(new Set((await Promise.all([ask(first), ask(second)])).flat())).toEqual(new Set([200]));
      }
    });

    await test.step('reload', async () => {
      await Promise.all([first.reload(), second.reload()]);
      await Promise.all([signedIn(first), signedIn(second)]);
      await button(second, 'Do not disturb').click();
      await expect(first.locator('#you-words')).toContainText('Do not disturb');
    });

    await test.step('sign out in one tab', async () => {
      await button(first, 'Sign out').click();
      await expect(signInLink(first)).toBeVisible();
      await expect(signInLink(second)).toBeVisible();
      expect((await context.cookies()).filter(({ domain }) => domain === 'localhost')).toEqual([]);
      await second.reload();
      await expect(signInLink(second)).toBeVisible();
    });
    expect(problems).toEqual([]);
  } finally {
    provider.kill();
    balancer.server.close().closeAllConnections();
    await Promise.all(nodes.map((node) => node.stop()));
  }
});

// The token must outlast the test, or its renewal would end the session anyway.
test('an open page says that its user is deactivated', { tag: '@integration' }, async ({ page }, info) => {
  const balancer = new Balancer();
  await once(balancer.server, 'listening');
  const url = `http://localhost:${(balancer.server.address() as AddressInfo).port}${PREFIX}`;
  const provider = spawn(path.join(info.project.testDir, '../../tools/oidc/serve'),
    ['--redirect-uri', `${url}/session/callback`, '--token-life', '3600'], { stdio: ['ignore', 'pipe', 'ignore'] });
  try {
    const issuer = String((await once(provider.stdout, 'data'))[0]).trim();
    const [secret, leavers] = [info.outputPath('secret'), info.outputPath('leavers.csv')];
    await writeFile(secret, 'secret\n');
    const node = await Node.start(undefined, '--drain-timeout', '0s', '--no-fsync', '--issuer', issuer, '--audience', 'api://rollcall', '--tenant', 'example',
      '--page', '--page-url', url, '--page-client-id', 'rollcall', '--page-client-secret-file', secret,
      '--page-scope', 'Presence.Read.All Presence.ReadWrite', '--page-parameter', 'prompt=consent');
    balancer.nodes = [node];
    await node.command('directory', 'on');
    await page.goto(`${url}/`);
    await signInLink(page).click();
    await signedIn(page);
    const { user } = await page.evaluate(async () => {
      const { token } = await (await fetch('session/token', { method: 'POST', headers: { 'Rollcall-Page': '1' } })).json();
      return (await fetch('v1/me', { headers: { Authorization: `Bearer ${token}` } })).json();
    });
    await writeFile(leavers, `Rollcall ID,Active\n${user},no\n`);
    await node.command('directory', 'import', leavers);
    await expect(page.getByText('Your access has ended')).toBeVisible();
    await signInLink(page).click();
    await expect(page.getByRole('heading'), 'another attempt is told the same').toHaveText('Your access has ended');
  } finally {
    provider.kill();
    balancer.server.close().closeAllConnections();
    await Promise.all(balancer.nodes.map((node) => node.stop()));
  }
});
