// Order, search and counts of a list of people. Pure.

import type { WatchedPresence } from '../current.js';
import type { Availability } from '../protocol.js';

export interface Person {
  /** A GUID, an MRI, or the identity provider's name. */
  user: string;
  name: string;
  /** A second line, such as a title or a team. */
  detail?: string;
  /** A word beside the name, such as "external". */
  tag?: string;
}

/** A person's name as text, also where an app's data has none. */
export const nameOf = ({ name }: Person): string => String(name ?? '');

/** What people are counted as. */
export const groups = ['Available', 'Busy', 'Away', 'Offline', 'PresenceUnknown'] as const;
type Group = (typeof groups)[number];

// In the order of the list.
const groupOf: Record<Availability, Group> = {
  Available: 'Available', AvailableIdle: 'Available', Busy: 'Busy', BusyIdle: 'Busy', DoNotDisturb: 'Busy',
  BeRightBack: 'Away', Away: 'Away', Offline: 'Offline', PresenceUnknown: 'PresenceUnknown',
};

interface Result {
  found: Person[];
  counts: Record<Group, number>;
  /** Of so many no presence has arrived. */
  missing: number;
}

/** Letters without case and accents, so that "jose" finds José. */
export function plain(text: string): string {
  return text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase();
}

export class People {
  #all: { person: Person; text: string }[];

  constructor(people: readonly Person[], locale?: string) {
    const { compare } = new Intl.Collator(locale, { numeric: true });
    this.#all = [...new Set(people)].sort((a, b) => compare(nameOf(a), nameOf(b)))
      .map((person) => ({ person, text: plain([person.name, person.detail, person.tag].join(' ')) }));
  }

  /** The people who match every word, the available ones first, then by name. A stale person keeps their place, and counts as unknown. */
  find(search: string, presenceOf: (person: Person) => WatchedPresence | undefined): Result {
    const wanted = plain(search).split(/\s+/).filter(Boolean);
    const ranks = new Map(Object.keys(groupOf).map((availability) => [availability, [] as Person[]]));
    const counts = { Available: 0, Busy: 0, Away: 0, Offline: 0, PresenceUnknown: 0 };
    let missing = 0;
    for (const { person, text } of this.#all) {
      if (!wanted.every((word) => text.includes(word))) continue;
      const presence = presenceOf(person);
      const told = (presence?.lastKnown ?? presence)?.availability;
      const availability = told && ranks.has(told) ? told : 'PresenceUnknown';
      ranks.get(availability)!.push(person);
      counts[presence?.stale ? 'PresenceUnknown' : groupOf[availability]]++;
      if (!told) missing++;
    }
    return { found: [...ranks.values()].flat(), counts, missing };
  }
}
