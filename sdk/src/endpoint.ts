// The id under which the node knows this device, and whether tabs share it.

const NAME = 'rollcall.endpoint';
// Tabs of earlier releases share under NAME. Their leader can end or change its user and keep the lock, so these stay apart.
const SHARED = 'rollcall.tabs';

export interface Endpoint {
  id: string;
  /** Another id, for one that somebody else has. */
  another?: () => string;
  /** The name under which tabs find each other. */
  shared?: string;
}

/** Records that the clients of all tabs have ended. A frozen or cached page can miss the message that says so. */
export function markEnded(shared: string | undefined): void {
  try {
    if (shared) localStorage[`${shared}:ended`] = Date.now();
  } catch {
    // The storage is full.
  }
}

/** Returns the time of the last `markEnded`, or 0. */
export function endedAt(shared: string | undefined): number {
  return Number(shared && localStorage[`${shared}:ended`]) || 0;
}

/** An id that the app has chosen is taken as it is. Else tabs of one person share one, and a page keeps its id when it is loaded again. */
export function endpointOf(chosen: string | undefined, server: string, person: string | undefined): Endpoint {
  if (chosen) return { id: chosen };
  const share = !!person && typeof document === 'object' && !!globalThis.navigator?.locks && typeof BroadcastChannel === 'function';
  const shared = `${SHARED}:${server}:${person}`;
  const store = storeOf(share);
  const name = share ? shared : NAME;
  const another = () => {
    const id = `web-${random()}`;
    try {
      store?.setItem(name, id);
    } catch {
      // It is full: the id lasts as long as the page.
    }
    return id;
  };
  return { id: store?.getItem(name) || another(), another, shared: share && store ? shared : undefined };
}

// A page may have no right to store anything.
function storeOf(share: boolean): Storage | undefined {
  try {
    return typeof document === 'object' ? (share ? localStorage : sessionStorage) : undefined;
  } catch {
    return undefined;
  }
}

// crypto.randomUUID is there for pages of https alone.
function random(): string {
  return [...crypto.getRandomValues(new Uint8Array(12))].map((byte) => byte.toString(16).padStart(2, '0')).join('');
}
