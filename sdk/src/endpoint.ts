// The id under which the node knows this device, and whether tabs share it.

const NAME = 'rollcall.endpoint';
// Tabs of earlier releases share under NAME. Their leader can end or change its user and keep the lock, so these stay apart.
const SHARED = 'rollcall.tabs';

/** The names under which tabs find each other. */
export interface Sharing {
  /** All tabs of one user. They sign out together. */
  person: string;
  /** Those of them that one connection can serve. */
  group: string;
}

export interface Endpoint {
  id: string;
  /** Another id, for one that somebody else has. */
  another?: () => string;
  shared?: Sharing;
}

/** Records that the clients of all tabs have ended. A frozen or cached page can miss the message that says so. */
export function markEnded(shared: Sharing | undefined): void {
  try {
    if (shared) localStorage[`${shared.person}:ended`] = Date.now();
  } catch {
    // The storage is full.
  }
}

/** Returns the time of the last `markEnded`, or 0. */
export function endedAt(shared: Sharing | undefined): number {
  return Number(shared && localStorage[`${shared.person}:ended`]) || 0;
}

/** An id that the app has chosen is taken as it is. Else tabs of one owner and `kind` share one, and a page keeps its id when it is loaded again. */
export function endpointOf(chosen: string | undefined, server: string, owner: string | undefined, kind: unknown[]): Endpoint {
  if (chosen) return { id: chosen };
  const share = !!owner && typeof document === 'object' && !!globalThis.navigator?.locks && typeof BroadcastChannel === 'function';
  const person = `${SHARED}:${server}:${owner}`;
  const shared = { person, group: `${person}:${kind}` };
  const store = storeOf(share);
  const name = share ? shared.group : NAME;
  const another = () => {
    const id = `web-${crypto.getRandomValues(new Uint32Array(3)).join('')}`; // crypto.randomUUID needs https;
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
