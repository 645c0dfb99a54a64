// The Next.js example, built with the SDK in dist/ and run against a node.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { cp, rm } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { freePorts } from '../../../test/e2e/ports.mjs';
import { Api } from '../../dist/index.js';
import { browserTest, launch, openPage } from '../browser.mjs';
import { Node, until } from '../node.mjs';

const home = path.join(import.meta.dirname, '../..');
const cwd = path.join(home, '../examples/next');
// Next.js creates a folder for its settings even without telemetry.
const settings = path.join(cwd, 'node_modules/.cache');
const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1', HOME: settings, XDG_CONFIG_HOME: settings };

// npm has installed a copy of the SDK, which is older than this build.
async function build() {
  const installed = path.join(cwd, 'node_modules/@rollcall/sdk');
  await rm(installed, { recursive: true, force: true });
  for (const name of ['package.json', 'dist'])
    await cp(path.join(home, name), path.join(installed, name), { recursive: true });
  await promisify(execFile)('npm', ['run', '--no-update-notifier', 'build'], { cwd, env }).catch(({ stdout, stderr }) =>
    assert.fail(stdout + stderr),
  );
}

browserTest('the Next.js app renders its names on the server, and presence follows in the browser', async (t) => {
  await build();
  const [port] = await freePorts(1);
  const origin = `http://127.0.0.1:${port}`;
  const node = await Node.start('--origin', origin);
  t.after(() => node.stop());
  const args = ['node_modules/next/dist/bin/next', 'start', '--hostname', '127.0.0.1', '--port', port];
  const next = spawn(process.execPath, args, {
    cwd,
    env: { ...env, ROLLCALL_SERVER: node.url },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  t.after(() => next.kill('SIGKILL'));
  const browser = await launch();
  t.after(() => browser.close());

  const answer = await until(() => fetch(origin).catch(() => undefined), 60_000);
  assert.match((await answer.text()).replace(/<.*?>/g, ''), /connecting Bob: \.\.\. Carol: \.\.\. Guest: \.\.\./);

  const page = await openPage(browser, origin);
  const bob = new Api({ server: node.url, token: () => node.token('--user', 'bob') });
  await bob.publish({ source: 'app', key: 'tests', availability: 'Busy', activity: 'InACall' });
  await page.getByText('Bob: InACall').getByRole('img', { name: 'In a call' }).waitFor();
  await page.getByText('Guest: ...').waitFor();
  await page.getByRole('option', { name: 'Automatic (Available)' }).waitFor({ state: 'attached' });
  assert.deepEqual(page.problems, [], 'hydration has found the markup that the server sent');
});
