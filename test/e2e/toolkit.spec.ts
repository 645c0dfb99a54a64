// The person component of npm @microsoft/mgt-components, unmodified, in a page of another origin: each state has its badge.
// Its people picker and person card find people in the stored directory.
import { expect, test } from '@playwright/test';
import { build } from 'esbuild';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

import { Node } from './node';

const bob = 'b0b00000-6c1f-4f0e-a9be-000000000002';
let site: Server;
let origin: string;
let node: Node;

test.beforeAll(async () => {
  // The annotations say that no module of the Toolkit does anything when it is loaded, which is not so.
  const built = await build({
    entryPoints: ['toolkit.page.ts'], absWorkingDir: import.meta.dirname, bundle: true, ignoreAnnotations: true, write: false, logLevel: 'error',
  });
  const files: Record<string, { kind: string; body: string }> = {
    '/': { kind: 'text/html', body: '<!doctype html><meta charset="utf-8"><title>Contacts</title><body><script src="page.js"></script>' },
    '/page.js': { kind: 'text/javascript', body: built.outputFiles[0].text },
  };
  site = createServer((request, answer) => {
    const file = files[request.url!.split('?')[0]];
    answer.writeHead(file ? 200 : 404, { 'Content-Type': file?.kind ?? 'text/plain' }).end(file?.body);
  }).listen(0, '127.0.0.1');
  await once(site, 'listening');
  origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  node = await Node.start(undefined, '--origin', origin);
});

test.afterAll(async () => {
  site?.close();
  await node?.stop();
});

/** Bob calls an action on his presence. */
async function act(action: string, body: object): Promise<void> {
  const { access_token: token } = await (await fetch(`${node.url}/dev/token?user=bob`)).json();
  const answer = await fetch(`${node.url}/v1.0/me/presence/${action}`, {
    method: 'POST', body: JSON.stringify(body), headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
  });
  expect(answer.status, await answer.text()).toBe(200);
}

const prefer = (state: string) => () => act('setUserPreferredPresence', { availability: state, activity: state });

for (const { state, name = state, become } of [
  { state: 'Offline', become: async () => {} },
  { state: 'Available', become: () => act('setPresence', { sessionId: 'pc', availability: 'Available', activity: 'Available' }) },
  { state: 'Busy', become: prefer('Busy') },
  { state: 'DoNotDisturb', name: 'Do not disturb', become: prefer('DoNotDisturb') },
  { state: 'Away', become: prefer('Away') },
]) {
  test(`the Graph Toolkit's badge: ${state}`, { tag: '@integration' }, async ({ page }) => {
    await become();
    await page.goto(`${origin}/?${new URLSearchParams({ node: node.url, as: 'alice', show: bob, state })}`);
    await expect(page.getByText('Bob Baker')).toBeVisible();
    const badges = page.getByRole('img', { name, exact: true });
    await expect(badges).toHaveCount(2);
    const [shown, drawn] = await badges.locator('svg').evaluateAll((all) => all.map((icon) => icon.outerHTML));
    expect(shown).toBe(drawn);
  });
}

test("the Graph Toolkit's people picker and person card", { tag: '@integration' }, async ({ page }) => {
  expect((await fetch(`${node.url}/dev/company`, { method: 'POST' })).ok).toBe(true);
  await page.goto(`${origin}/?${new URLSearchParams({ node: node.url, as: 'alice' })}`);
  const [input, options] = [page.locator('mgt-people-picker input'), page.getByRole('option')];
  await input.pressSequentially('okaf');
  await expect(options).toHaveText([/Amara Okafor/]);
  await options.click();

  const card = page.locator('body > mgt-person-card');
  for (const text of ['Amara Okafor', 'Head of Engineering']) await expect(card.getByText(text).first()).toBeVisible();
  await expect(card.locator('img').first()).toHaveJSProperty('naturalWidth', 128);
  await card.getByRole('button', { name: 'Expand details' }).click();
  await expect(card.getByText('@simulated.example').first()).toBeVisible();

  const { access_token: token } = await (await fetch(`${node.url}/dev/token?user=alice`)).json();
  const groups = await fetch(`${node.url}/v1.0/groups?$filter=displayName eq 'Design'`, { headers: { Authorization: `Bearer ${token}` } });
  await page.goto(`${origin}/?${new URLSearchParams({ node: node.url, as: 'alice', group: (await groups.json()).value[0].id })}`);
  await input.pressSequentially('o'); // Okafor is in another group
  await expect(options).toHaveText([/Oskar Brandt/]);
});
