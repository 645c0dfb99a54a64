import { setTimeout as pause } from 'node:timers/promises';

/**
 * Waits until `holds` returns something truthy, and returns that. After `ms` it fails with the text of `holds`.
 * It asks less and less often, because asking a browser or a node takes CPU from what is awaited.
 * @template T
 * @param {() => T | Promise<T>} holds
 */
export async function until(holds, ms = 20_000) {
  const end = Date.now() + ms;
  for (let interval = 20; ; interval = Math.min(1.5 * interval, 250)) {
    const value = await holds();
    if (value) return value;
    if (Date.now() > end) throw new Error(`not so within ${ms} ms: ${String(holds)}`);
    await pause(interval);
  }
}
