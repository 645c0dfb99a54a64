// Runs tools/tslint in a repository of its own, which has the project's configuration, no history, and untracked files.
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test, type TestContext } from 'node:test';

const root = path.dirname(import.meta.dirname);
const configuration = [
  '.prettierrc.json',
  'examples/next/tsconfig.json',
  'sdk/tsconfig.json',
  'tools/eslint.config.ts',
  'tools/package.json',
  'tools/tsconfig.json',
  'tools/tslint',
  'web/.gitattributes',
  'web/tsconfig.json',
];

const FLOATING = 'const save = () => Promise.resolve();\nsave();\nexport {};\n';
const MISUSED = 'export const saved = Promise.resolve(false) ? 1 : 0;\n';
const UNFORMATTED = 'export const name = "alice"\n';
const CONDITIONAL_HOOK = `import { useState } from 'preact/hooks';

export function Count({ shown }: { shown: boolean }) {
  return shown ? useState(0)[0] : null;
}
`;

function repository(t: TestContext, files: Record<string, string>, exempt: string[] = []) {
  const top = mkdtempSync(path.join(tmpdir(), 'rollcall-tslint-'));
  t.after(() => rmSync(top, { recursive: true }));
  execFileSync('git', ['init', '--quiet', top]);
  for (const name of configuration) cpSync(path.join(root, name), path.join(top, name));
  for (const name of ['sdk/node_modules', 'tools/node_modules'])
    symlinkSync(path.join(root, name), path.join(top, name));
  const list = ['tools/eslint.config.ts', ...exempt].join('\n');
  for (const [name, text] of Object.entries({ ...files, 'tools/tslint-exempt.txt': list })) {
    mkdirSync(path.dirname(path.join(top, name)), { recursive: true });
    writeFileSync(path.join(top, name), text);
  }
  return {
    read: (name: string) => readFileSync(path.join(top, name), 'utf8'),
    lint(...flags: string[]) {
      const env = { ...process.env, NO_COLOR: '1' };
      const { status, stdout, stderr } = spawnSync(path.join(top, 'tools/tslint'), flags, { encoding: 'utf8', env });
      return { status, output: stdout + stderr };
    },
  };
}

test('floating and misused promises and a conditional hook fail in new files of every folder', (t) => {
  const folders = ['web/src', 'sdk/src', 'test/e2e', 'examples/react', 'examples/next/app', 'tools/oidc', 'docs'];
  const cases = [
    ...folders.map((folder) => [`${folder}/save.ts`, FLOATING, 'no-floating-promises']),
    ['sdk/test/save.test.mjs', FLOATING, 'no-floating-promises'],
    ['examples/react/saved.jsx', MISUSED, 'no-misused-promises'],
    ['web/src/Count.tsx', CONDITIONAL_HOOK, 'rules-of-hooks'],
  ];
  const { status, output } = repository(t, Object.fromEntries(cases.map(([name, text]) => [name, text]))).lint();
  assert.equal(status, 1);
  for (const [name, , rule] of cases) assert.match(output, new RegExp(`${name}\\n.*${rule}`));
});

test('bad formatting fails in a new file until --fix, which leaves old and generated files alone', (t) => {
  const untouched = { 'sdk/src/old.ts': FLOATING + UNFORMATTED, 'web/assets/app.js': FLOATING + UNFORMATTED };
  const clone = repository(t, { ...untouched, 'sdk/src/name.ts': UNFORMATTED }, ['sdk/src/old.ts']);
  const { status, output } = clone.lint();
  assert.equal(status, 1);
  assert.match(output, /\[warn\] sdk\/src\/name\.ts/);

  assert.deepEqual(clone.lint('--fix'), { status: 0, output: 'tslint: 1 files are in order\n' });
  assert.equal(clone.read('sdk/src/name.ts'), "export const name = 'alice';\n");
  for (const [name, text] of Object.entries(untouched)) assert.equal(clone.read(name), text);
});

test('it fails rather than check less than it should', (t) => {
  for (const [clone, complaint] of [
    [repository(t, {}), /found no file to check/],
    [repository(t, {}, ['sdk/src/deleted.ts']), /are gone.*\nsdk\/src\/deleted\.ts/],
    [repository(t, { 'app/package.json': '{}', 'app/save.mjs': '' }), /app\/save\.mjs needs its packages/],
  ] as const) {
    const { status, output } = clone.lint();
    assert.equal(status, 1);
    assert.match(output, complaint);
  }
});
