// The estimate of the cluster's time. The package does not export it, so the test compiles its source.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { transform } from 'esbuild';

const { code } = await transform(await readFile(new URL('../src/clock.ts', import.meta.url), 'utf8'), { loader: 'ts' });
const { Clock } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
const SAMPLE = 1_800_000_000_000_000;

function start(t) {
  const local = { monotonic: 500, wall: 7_000_000 };
  t.mock.method(performance, 'now', () => local.monotonic);
  t.mock.method(Date, 'now', () => local.wall);
  const clock = new Clock();
  assert.equal(clock.age, Infinity);
  assert.equal(clock.observe(SAMPLE), true);
  return { clock, local };
}

test('adds the larger elapsed time, less the drift', (t) => {
  const { clock, local } = start(t);
  local.monotonic += 10_000;
  local.wall -= 3_600_000;
  assert.equal(clock.next(), SAMPLE + 9_998_000, 'the wall clock was set back');
  local.wall += 3_600_000 + 1_000_000;
  assert.equal(clock.next(), SAMPLE + 999_800_000, 'the machine slept');
});

test('always rises, unless a sample is more than a minute behind', (t) => {
  const { clock } = start(t);
  assert.equal(clock.next(), SAMPLE);
  clock.observe(SAMPLE - 60_000_000);
  assert.equal(clock.next(), SAMPLE + 1);
  clock.observe(SAMPLE - 60_000_000);
  assert.equal(clock.next(), SAMPLE - 60_000_000);
});

test('ignores what is not a time', (t) => {
  const { clock } = start(t);
  for (const time of [undefined, 0, -1, NaN, 1.5, 2 ** 53, '5']) assert.equal(clock.observe(time), false, String(time));
  assert.equal(clock.next(), SAMPLE);
});
