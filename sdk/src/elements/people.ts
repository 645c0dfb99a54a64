// Sorts, searches and counts a list of people. No DOM or I/O.

import type { WatchedPresence } from '../stale.js';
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

/** Returns a person's name as a string, or '' if the app's data has none. */
export const nameOf = ({ name }: Person): string => String(name ?? '');

/** The groups in which people are counted. */
export const groups = ['Available', 'Busy', 'Away', 'Offline', 'PresenceUnknown'] as const;
type Group = (typeof groups)[number];

// The group of each availability. The keys are in the list's sort order.
const groupOf: Record<Availability, Group> = {
  Available: 'Available', AvailableIdle: 'Available', Busy: 'Busy', BusyIdle: 'Busy', DoNotDisturb: 'Busy',
  BeRightBack: 'Away', Away: 'Away', Offline: 'Offline', PresenceUnknown: 'PresenceUnknown',
};

interface Result {
  found: Person[];
  counts: Record<Group, number>;
  /** The number of people whose presence has not arrived. */
  missing: number;
}

/** Returns the text in lower case and without accents, so that "jose" matches José. */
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

  /**
   * Returns the people who match every search word, sorted by availability and then by name. A person whose presence is
   * stale keeps their position but is counted as unknown.
   */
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
