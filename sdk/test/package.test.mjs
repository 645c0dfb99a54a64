// The package as an app gets it: what is in the tarball, how large it is, and that a strict program compiles against it.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, mock, test } from 'node:test';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { createElement } from 'react';
import { renderToString } from 'react-dom/server';

const run = promisify(execFile);
const home = new URL('..', import.meta.url).pathname;
let folder;
before(async () => (folder = await mkdtemp(path.join(tmpdir(), 'rollcall-sdk-'))));
after(() => rm(folder, { recursive: true, force: true }));

test('the client is below 14.6 kB, minified and packed', async () => {
  const size = gzipSync(await readFile(path.join(home, 'dist/index.js')), { level: 9 }).length;
  assert.ok(size < 14_600, `${size} bytes`);
});

const app = `import { connect, PresenceError, type Presence } from '@rollcall/sdk';
const client = connect({ server: 'https://presence.example.com', token: async () => 'x' });
const stop: () => void = client.watch('b0b00000-6c1f-4f0e-a9be-000000000002', ({ availability }: Presence) => console.log(availability));
client.publish({ source: 'preferred', availability: 'Busy' }).catch((err: PresenceError) => err.code === 'publish_rate' && stop());
// @ts-expect-error this pair is not legal
client.publish({ source: 'preferred', availability: 'Busy', activity: 'InACall' });
`;

test('the tarball has all that an app needs, and nothing else', async () => {
  const { stdout } = await run('npm', ['pack', '--json', '--ignore-scripts', '--pack-destination', folder], { cwd: home });
  const packed = JSON.parse(stdout);
  const [{ filename, files }] = Array.isArray(packed) ? packed : Object.values(packed);
  assert.deepEqual(files.map((file) => file.path).filter((name) => !name.startsWith('dist/')).sort(), ['LICENSE', 'README.md', 'package.json']);
  const check = (tool, ...args) => run(path.join(home, 'node_modules/.bin', tool), args).catch(({ stdout: text, stderr }) => assert.fail(text + stderr));
  await check('publint', path.join(folder, filename), '--strict');
  await check('attw', path.join(folder, filename), '--no-definitely-typed');
  const place = path.join(folder, 'node_modules/@rollcall/sdk');
  await mkdir(place, { recursive: true });
  await run('tar', ['-xzf', path.join(folder, filename), '-C', place, '--strip-components=1']);
  await writeFile(path.join(folder, 'app.mts'), app);
  const options = ['--ignoreConfig', '--noEmit', '--strict', '--target', 'es2022', '--module', 'nodenext', '--lib', 'es2022,dom', '--types', ''];
  const tsc = path.join(home, 'node_modules/typescript/bin/tsc');
  await run(process.execPath, [tsc, ...options, 'app.mts'], { cwd: folder }).catch(({ stdout: text }) => assert.fail(text));
  const { stdout: names } = await run(process.execPath, ['--input-type=module', '-e', "console.log(Object.keys(await import('@rollcall/sdk')).sort().join())"], { cwd: folder });
  assert.match(names, /Client,PresenceError,.*connect/);
});

test('a server can import or require every entry, and render without connecting', async () => {
  const require = createRequire(import.meta.url);
  const loaders = [(name) => import(`../dist/${name}.js`), (name) => require(`../dist/cjs/${name}.js`)];
  for (const load of loaders) {
    assert.equal((await load('elements')).words({ availability: 'Busy', stale: true }), 'Last known: Busy');
    assert.equal((await load('groups')).everybody, '*');
    const { PresenceProvider, useConnection, usePresence } = await load('react');
    const Colleague = () => `${useConnection().status} ${usePresence('bob')} ${usePresence(undefined)}`;
    for (const props of [{}, { server: 'http://127.0.0.1', token: mock.fn() }]) {
      assert.equal(renderToString(createElement(PresenceProvider, props, createElement(Colleague))), 'connecting undefined undefined');
      assert.ok(!props.token?.mock.callCount());
    }
  }
  assert.match(await readFile(path.join(home, 'dist/react.js'), 'utf8'), /^"use client"/);
});
