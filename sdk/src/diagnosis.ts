// Diagnoses why a server cannot be used, and suggests a fix.

/** Explains a WebSocket that failed without an answer. Browsers hide the cause, so this repeats the request with `fetch`. */
export async function unreachable(server: string): Promise<string> {
  const ask = (mode?: RequestMode) => fetch(`${server}/v1/stream`, { mode }).then(({ status }) => status, () => -1);
  const status = await ask();
  if (status === 426) return `${server} answered, but its WebSocket failed: a proxy must pass Upgrade`;
  if (status > 0) return unexpected(server, status);
  if (await ask('no-cors')) return `${server} cannot be reached: check server`; // an answer that the page may not read has status 0
  return `${server} answered, but not to this page: the node must run with --origin ${origin}, or server is its admin port`;
}

/**
 * Explains a response that does not follow the protocol. A status of 429 or above is a temporary fault, not a wrong
 * address.
 */
export function unexpected(url: string, status: number): string {
  return `${url} answered ${status}${status < 429 ? ': server must be the address that the node prints' : ''}`;
}
