// Lets the tabs that watch the same window of the same group share one watch at the node.

import type { GroupFrame, GroupRequest } from './protocol.js';

/** A watch of a tab. */
interface Owner {
  tab: string;
  /** The name of the node's watch that serves it. */
  shared: string;
  /** What it asks for. */
  key: string;
  /** It has had a complete frame of that watch, so it can apply the following ones. */
  synced?: boolean;
}

export class GroupShare {
  #owners = new Map<string, Owner>(); // by the name that the tab has given the watch
  #count = 0;

  /** Records a tab's request, and returns those to send to the node. The answer to the last one is the tab's. */
  take(tab: string, request: GroupRequest): GroupRequest[] {
    const before = this.#owners.get(request.watch);
    this.#owners.delete(request.watch);
    const others = [...this.#owners.values()];
    const free = before && !others.some(({ shared }) => shared === before.shared) ? before.shared : undefined;
    const end: GroupRequest[] = free ? [{ type: 'unwatchGroup', watch: free }] : [];
    if (request.type === 'unwatchGroup') return end;
    const key = JSON.stringify({ ...request, watch: undefined });
    const shared = others.find((other) => other.key === key)?.shared ?? free ?? String(++this.#count);
    this.#owners.set(request.watch, { tab, shared, key });
    // A running watch is sent again, since only that makes the node send a complete frame.
    return [...(shared === free ? [] : end), { ...request, watch: shared }];
  }

  /** Returns the names of a tab's watches. */
  of(tab: string): string[] {
    return [...this.#owners].flatMap(([watch, owner]) => (owner.tab === tab ? watch : []));
  }

  /** Calls `tell` with a copy of the node's frame for each watch that it serves. */
  spread(frame: GroupFrame, tell: (tab: string, frame: GroupFrame) => void): void {
    for (const [watch, owner] of [...this.#owners]) {
      if (owner.shared !== frame.watch) continue;
      owner.synced ||= frame.complete;
      if (owner.synced || frame.error) tell(owner.tab, { ...frame, watch });
    }
  }
}
