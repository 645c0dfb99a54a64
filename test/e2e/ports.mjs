import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';

/**
 * Returns free ports of 127.0.0.1. They are below the range from which the system assigns ports, so that no other
 * test's connection gets one before the node listens on it, or while the node is restarted.
 * @param {number} count
 */
export async function freePorts(count) {
  /** @type {Set<number>} */
  const ports = new Set();
  while (ports.size < count) {
    const port = randomInt(11_000, 32_768);
    const server = createServer().listen(port, '127.0.0.1');
    try {
      await once(server, 'listening');
    } catch (err) {
      if (err.code === 'EADDRINUSE') continue;
      throw err;
    }
    await once(server.close(), 'close');
    ports.add(port);
  }
  return [...ports];
}
