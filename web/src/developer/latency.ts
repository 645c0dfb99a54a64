// Measures the latency of a change within one browser: from the click in one tab until the node's update arrives in the
// same or another tab. No DOM.

import { Client, type Done, type PresenceError, type Source } from '@rollcall/sdk';

const CHANNEL = 'rollcall.published';

/** A publish by a tab of this browser. `at` is its start time, from `clock`. */
export interface Published {
  /** The MRI, without a tenant. */
  user: string;
  version: string;
  at: number;
}

/**
 * The wall clock. `performance.now` is more precise, but it stops while the machine sleeps and so differs between tabs.
 */
export const clock = (): number => Date.now();

/** A client that tells all tabs when each of its publishes began. */
export class TimedClient extends Client {
  #channel = new BroadcastChannel(CHANNEL);
  /**
   * Called with a log line for each publish of this tab and for its answer. The lines omit text that the user wrote.
   */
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

/** Calls `hear` for each publish of any tab, including this one. Returns a function that stops it. */
export function onPublished(hear: (published: Published) => void): () => void {
  const channel = new BroadcastChannel(CHANNEL);
  channel.onmessage = ({ data }) => hear(data as Published);
  return () => channel.close();
}

/** Formats a duration, such as 41 ms or 1.2 s. */
export function spell(ms: number): string {
  return ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`;
}
