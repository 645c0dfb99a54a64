// EventSource in a page of another origin, as docs/protocol.md has it: the function is taken from there.
import { expect, test } from '@playwright/test';
import { readFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { once } from 'node:events';
import path from 'node:path';
import type { AddressInfo } from 'node:net';

import { Node } from './node';

const bob = 'b0b00000-6c1f-4f0e-a9be-000000000002';
let site: Server;
let origin: string;
let node: Node;

test.beforeAll(async () => {
  const watch = /```js\n(async function watch\(.*?)```/s.exec(await readFile(path.join(import.meta.dirname, '../../docs/protocol.md'), 'utf8'))![1];
  site = createServer((_, answer) => answer.setHeader('Content-Type', 'text/html').end(`<!doctype html>
    <meta charset="utf-8"><title>Bob</title><output aria-label="Bob"></output><script>
    const node = new URLSearchParams(location.search).get('node');
    const freshToken = async () => (await (await fetch(node + '/dev/token?user=alice')).json()).access_token;
    ${watch}
    watch('${bob}', (item) => (document.querySelector('output').value = item.availability + '/' + item.activity));
    </script>`)).listen(0, '127.0.0.1');
  await once(site, 'listening');
  origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  node = await Node.start(undefined, '--origin', origin);
});

test.afterAll(async () => {
  site?.close();
  await node?.stop();
});

async function say(activity: string): Promise<void> {
  const { access_token: token } = await (await fetch(`${node.url}/dev/token?user=bob`)).json();
  const body = JSON.stringify({ source: 'app', key: 'pc', availability: 'Busy', activity, duration: 'PT1H' });
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
  const answer = await fetch(`${node.url}/v1/publish`, { method: 'POST', body, headers });
  expect(answer.status, await answer.text()).toBe(200);
}

test('a page of another origin follows somebody by EventSource, also over a restart of the node', async ({ page }) => {
  const tickets: string[] = [];
  page.on('request', (request) => request.url().endsWith('/v1/ticket') && tickets.push(request.method()));
  await page.goto(`${origin}/?${new URLSearchParams({ node: node.url })}`);
  const shown = page.getByRole('status', { name: 'Bob' });
  await expect(shown).toHaveText('Offline/Offline');
  await say('InACall');
  await expect(shown).toHaveText('Busy/InACall');
  await node.kill();
  await node.run();
  await say('InAConferenceCall');
  await expect(shown).toHaveText('Busy/InAConferenceCall', { timeout: 30_000 });
  expect(tickets.length).toBeGreaterThan(1);
});
