// How long a change was on its way, on the machine where both ends are: from the click in one tab until the node's batch is
// here again, or in another tab of the same browser. No DOM.

import { Client, type Done, type PresenceError, type Source } from '@rollcall/sdk';

const CHANNEL = 'rollcall.published';

/** A publish that a tab of this browser began at a time of `clock`. */
export interface Published {
  /** The MRI, without a tenant. */
  user: string;
  version: string;
  at: number;
}

/** The machine's clock. `performance.now` would be finer, but stands still while a machine sleeps, and so differs by tab. */
export const clock = (): number => Date.now();

/** A client that tells all tabs when each of its publishes began. */
export class TimedClient extends Client {
  #channel = new BroadcastChannel(CHANNEL);
  /** Hears of each publish of this tab and of its answer, without what the user has written. */
  log?: (line: string) => void;

  override async publish(source: Source): Promise<Done> {
    const at = clock();
    const what = `publish ${source.source}${'clear' in source ? ' clear' : 'availability' in source ? ` ${source.availability}` : ''}`;
    this.log?.(`${what} sent`);
    const done = await super.publish(source).catch((err: PresenceError) => {
      this.log?.(`${what} failed: ${err.code}`);
      throw err;
    });
    this.log?.(`${what} stored as ${done.version}`);
    this.#channel.postMessage({ user: this.state.user, version: done.version, at });
    return done;
  }
}

/** Hears of the publishes of all tabs, this one included. */
export function onPublished(hear: (published: Published) => void): void {
  new BroadcastChannel(CHANNEL).onmessage = ({ data }) => hear(data as Published);
}

/** A duration as it is read: 41 ms, 1.2 s. */
export function spell(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`;
}
