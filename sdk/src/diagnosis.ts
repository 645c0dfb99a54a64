// Diagnoses why a server cannot be used, and suggests a fix.

const TIMEOUT = 10_000; // ms for all requests of a diagnosis

/** Explains a WebSocket that failed without an answer. Browsers hide the cause, so this repeats the request with `fetch`. */
export async function unreachable(server: string): Promise<string> {
  const control = new AbortController();
  const timer = setTimeout(() => control.abort(), TIMEOUT);
  try {
    return await probe(server, control.signal);
  } catch (err) {
    return `${server} cannot be reached${networkCause(err)}: check server`;
  } finally {
    clearTimeout(timer);
    control.abort(); // releases the unread body
  }
}

// Explains the server's answer. It rejects if there is none.
async function probe(server: string, signal: AbortSignal): Promise<string> {
  const ask = (mode?: RequestMode) => fetch(`${server}/v1/stream`, { mode, signal });
  const { status } = await ask().catch(() => ask('no-cors')); // an answer that the page may not read has status 0
  if (status === 426) return `${server} answered, but its WebSocket failed: a proxy must pass Upgrade`;
  if (status > 0) return unexpected(server, status);
  return `${server} answered, but not to this page: the node must run with --origin ${origin}, or server is its admin port`;
}

/**
 * Explains a response that does not follow the protocol. A status of 429 or above is a temporary fault, not a wrong
 * address.
 */
export function unexpected(url: string, status: number): string {
  return `${url} answered ${status}${status < 429 ? ': server must be the address that the node prints' : ''}`;
}

/** Returns the cause of a failed `fetch` in parentheses, such as an untrusted certificate. It is empty in browsers. */
export function networkCause(err: unknown): string {
  const { cause } = err as { cause?: { message?: string; code?: string } };
  const text = cause?.message || cause?.code;
  return text ? ` (${text})` : '';
}
