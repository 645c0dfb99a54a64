import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';

/**
 * Skips a test that this machine cannot run, and lists it in the file that ROLLCALL_LEFT_OUT names. With CI=true it
 * fails the test instead. The caller must return afterwards.
 * @param {import('node:test').TestContext} t
 * @param {string} reason
 */
export function leaveOut(t, reason) {
  if (/^(1|t|true)$/i.test(process.env.CI ?? '')) assert.fail(`this test must run in CI: ${reason}`);
  if (process.env.ROLLCALL_LEFT_OUT) appendFileSync(process.env.ROLLCALL_LEFT_OUT, `${t.name}\t${reason}\n`);
  t.skip(reason);
}
