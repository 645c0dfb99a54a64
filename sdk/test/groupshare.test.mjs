import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { transform } from 'esbuild';

// The class is not exported by the package, and imports only types.
const { code } = await transform(await readFile(new URL('../src/groupshare.ts', import.meta.url), 'utf8'), {
  loader: 'ts',
});
const { GroupShare } = await import(`data:text/javascript,${encodeURIComponent(code)}`);

const ask = (watch, offset) => ({ type: 'watchGroup', watch, group: '*', offset, size: 5 });
const end = (watch) => ({ type: 'unwatchGroup', watch });

test('tabs with the same window share a watch, which a newcomer follows from a complete frame', () => {
  const share = new GroupShare();
  const served = (frame) => {
    const told = [];
    share.spread({ type: 'group', ...frame }, (tab, { watch }) => told.push(`${tab} ${watch}`));
    return told;
  };
  assert.deepEqual(share.take('left', ask('a', 0)), [ask('1', 0)]);
  assert.deepEqual(served({ watch: '1', complete: true }), ['left a']);
  assert.deepEqual(share.take('right', ask('b', 0)), [ask('1', 0)]);
  assert.deepEqual(served({ watch: '1' }), ['left a']);
  assert.deepEqual(served({ watch: '1', complete: true }), ['left a', 'right b']);
  assert.deepEqual(share.take('right', ask('b', 5)), [ask('2', 5)]);
  assert.deepEqual(share.take('right', ask('b', 10)), [ask('2', 10)]);
  assert.deepEqual(share.take('right', ask('b', 0)), [end('2'), ask('1', 0)]);
  assert.deepEqual(share.take('left', end('a')), []);
  assert.deepEqual(share.take('right', end('b')), [end('1')]);
});
