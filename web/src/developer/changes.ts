// The log of the development accounts' changes, newest first.

import type { Client, Presence } from '@rollcall/sdk';
import type { Person } from '@rollcall/sdk/directory';
import { noteOf } from '@rollcall/sdk/display';
import { t } from '../language/index.js';
import { placeOf, statusText } from '../people/status.js';
import { Store } from '../store.js';
import { clock, onPublished, type Published } from './latency.js';

const KEPT = 40;

export interface Change {
  person: Person;
  presence: Presence;
  said: string;
  at: number;
}

/** Describes the visible differences between two presences. Returns '' if there are none. */
function difference(before: Presence, now: Presence): string {
  const place = placeOf(now);
  return [
    statusText(before) !== statusText(now) && statusText(now),
    noteOf(before) !== noteOf(now) && (noteOf(now) ? `“${noteOf(now)}”` : t('noteCleared')),
    placeOf(before) !== place && t(place ?? 'locationCleared'),
  ].filter(Boolean).join(' · ');
}

export class ChangeLog extends Store<Change[]> {
  #published: Published[] = []; // a publish and its change can arrive in either order

  constructor() {
    super([]);
  }

  /** Logs the changes of people. Returns a function that stops it. */
  follow(client: Client, people: Person[], quiet: boolean): () => void {
    const ends = people.map((person) => {
      let before: Presence | undefined;
      return client.watch(person.user, (presence) => {
        const said = before && difference(before, presence);
        before = presence;
        if (said) this.set([{ person, presence, said, at: clock() }, ...this.value].slice(0, KEPT));
      }, { quiet });
    });
    ends.push(onPublished((published) => {
      if (quiet && document.hidden) return; // the node may hold the change, so its delay is no latency
      this.#published = [published, ...this.#published].slice(0, KEPT);
      this.set(this.value);
    }));
    return () => ends.forEach((end) => end());
  }

  /** Returns the ms from the click to the change, if a tab of this browser has caused it. */
  latency({ presence, at }: Change): number | undefined {
    const cause = this.#published.find((published) => published.version === presence.version && presence.user.endsWith(published.user) && published.at <= at);
    return cause && at - cause.at;
  }
}
