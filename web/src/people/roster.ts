// What a list shows: a window of a group, which the node counts and filters, or a few people, whom the page counts and
// filters itself.

import type { Availability, WatchedPresence } from '@rollcall/sdk';
import type { Person } from '@rollcall/sdk/directory';
import { watchGroup, type GroupView, type GroupWindow } from '@rollcall/sdk/groups';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useConnection, useLoaded, usePresences } from '../connection.js';
import { isOnLeave } from './status.js';

/** The states by which people are counted and filtered. */
export const states = {
  Available: ['Available', 'AvailableIdle'],
  Busy: ['Busy', 'BusyIdle', 'DoNotDisturb'],
  Away: ['Away', 'BeRightBack'],
  Offline: ['Offline'],
  PresenceUnknown: ['PresenceUnknown'],
} satisfies Record<string, Availability[]>;
export type StateName = keyof typeof states;

export const places = ['Office', 'Remote', 'TimeOff'] as const;
export type Place = (typeof places)[number];

/** People on leave are counted apart, whatever their state. */
export type Count = StateName | 'OnLeave';

export interface Filter {
  state?: Count;
  place?: Place;
}

/** The positions in a list that are in sight, or nearly. */
export interface Range {
  offset: number;
  size: number;
}

export const MOST_IN_RANGE = 200;

export interface Entry {
  person: Person;
  presence?: WatchedPresence;
}

export interface Roster {
  /** The number of people, whatever the filter. The counts ignore it too. */
  total: number;
  count(of: Count): number;
  countAt(place: Place): number;
  /** The number of people who pass the filter. */
  matching: number;
  /** Returns undefined for a position that has not arrived. */
  at(index: number): Entry | undefined;
  loading: boolean;
  error?: Error;
}

const passing = (state: Count) => (state === 'OnLeave' ? { onLeave: true } : { availability: states[state], onLeave: false });

type Among = Pick<GroupWindow, 'availability' | 'orOnLeave'>;

/** `among` selects the members while the filter has no state. */
export function useGroupRoster(group: string | undefined, filter: Filter, range: Range, among?: Among): Roster {
  const { client, changes } = useConnection();
  const [latest, setLatest] = useState<{ group: string; view: GroupView }>();
  const watch = useRef<ReturnType<typeof watchGroup>>(undefined);
  const wanted = useMemo(
    () => ({ ...range, ...(filter.state ? passing(filter.state) : among), location: filter.place && [filter.place] }),
    [range.offset, range.size, filter.state, filter.place, among],
  );
  useLayoutEffect(() => watch.current?.show(wanted), [wanted]);
  useLayoutEffect(() => {
    if (!group) return;
    const opened = (watch.current = watchGroup(client, group, wanted, (view) => setLatest({ group, view }), { quiet: true }));
    return () => {
      opened.close();
      watch.current = undefined;
    };
  }, [client, group]);
  useLayoutEffect(() => () => setLatest(undefined), [client, group]);
  const view = latest?.group === group ? latest?.view : undefined;
  // A watch that the node has ended is tried again: its group or directory may be back.
  useEffect(() => changes.directory.subscribe(() => watch.current?.show(wanted)), [changes, wanted]);
  const pending = (state: StateName) => (state === 'PresenceUnknown' && view?.pending) || 0;
  return {
    total: view?.total ?? 0,
    count: (state) => state === 'OnLeave'
      ? Object.values(view?.onLeave ?? {}).reduce((sum, n) => sum + n, 0)
      : states[state].reduce((sum, availability) => sum + (view?.counts[availability] ?? 0) - (view?.onLeave?.[availability] ?? 0), 0) - pending(state),
    countAt: (place) => view?.locations[place] ?? 0,
    matching: view?.matching ?? 0,
    at(index) {
      const member = view?.members[index - view.offset];
      return member && view.stale ? { ...member, presence: { ...member.presence, stale: true } } : member;
    },
    loading: !view,
    error: view?.error,
  };
}

/** Is like `useGroupRoster` for a range of up to twice `MOST_IN_RANGE`. For a moment a person may be at two positions. */
export function useLongRoster(group: string, filter: Filter, { offset, size }: Range, among?: Among): Roster {
  const more = Math.max(0, size - MOST_IN_RANGE);
  const first = useGroupRoster(group, filter, { offset, size: size - more }, among);
  const second = useGroupRoster(more ? group : undefined, filter, { offset: offset + MOST_IN_RANGE, size: more }, among);
  return { ...first, at: (index) => first.at(index) ?? second.at(index), error: first.error ?? second.error };
}

export const online = { availability: [...states.Available, ...states.Busy, ...states.Away] };
const notOnline = { availability: [...states.Offline, ...states.PresenceUnknown] };
const MOST_BY_NAME = 50; // a group of up to this size stays in name order, so that everybody keeps their place

/** Is like `useGroupRoster`, but a large group has those who are online first. The others are a second watch, once in sight. */
export function useOnlineFirst(group: string | undefined, filter: Filter, range: Range): Roster {
  const [large, setLarge] = useState(false);
  const split = large && !filter.state;
  const first = useGroupRoster(group, filter, range, split ? online : undefined);
  const offset = range.offset - first.matching;
  const reached = split && !first.loading && offset + range.size > 0;
  const rest = useGroupRoster(reached ? group : undefined, filter, { offset: Math.max(0, offset), size: range.size }, notOnline);
  useLayoutEffect(() => void (first.loading || setLarge(first.total > MOST_BY_NAME)), [first.loading, first.total]);
  if (!split) return first;
  // The two watches get their frames separately, so for a moment a person may be in both.
  const shownFirst = new Set(Array.from({ length: range.size }, (_, i) => first.at(range.offset + i)?.person.user));
  return {
    ...first,
    matching: filter.place ? first.countAt(filter.place) : first.total,
    at(index) {
      if (index < first.matching) return first.at(index);
      const entry = rest.at(index - first.matching);
      return shownFirst.has(entry?.person.user) ? undefined : entry;
    },
    loading: first.loading || (!first.matching && rest.loading && !first.error),
    error: first.error ?? rest.error,
  };
}

/** `people` is undefined while they are being read. */
export function useListedRoster(people: Person[] | undefined, filter: Filter): Roster {
  const presences = usePresences(people?.map(({ user }) => user) ?? []);
  const all = people?.map((person, i) => ({ person, presence: presences[i] })) ?? [];
  const known = ({ presence }: Entry) => presence?.lastKnown ?? presence;
  const has = (entry: Entry, state: Count) => state === 'OnLeave'
    ? isOnLeave(known(entry))
    : !isOnLeave(known(entry)) && states[state].some((availability) => availability === known(entry)?.availability);
  const isAt = (entry: Entry, place: Place) => known(entry)?.location?.type === place;
  const matching = all.filter((entry) => (!filter.state || has(entry, filter.state)) && (!filter.place || isAt(entry, filter.place)));
  return {
    total: all.length,
    count: (state) => all.filter((entry) => has(entry, state)).length,
    countAt: (place) => all.filter((entry) => isAt(entry, place)).length,
    matching: matching.length,
    at: (index) => matching[index],
    loading: !people,
  };
}

const MOST_FOUND = 100;
const TYPING = 120; // ms without a key before a search is sent

/** Waits until the user has stopped typing. Rejects if the search has changed in the meantime. */
export async function typingEnded(signal: AbortSignal): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, TYPING));
  signal.throwIfAborted();
}

/** Searches the directory. `current` is false while the result belongs to an earlier query. */
export function useSearch(q: string, group?: string): { people?: Person[]; more: number; current: boolean; error?: Error } {
  const { directory } = useConnection();
  const { value, error } = useLoaded(async (signal) => {
    if (!q) return undefined;
    await typingEnded(signal);
    return { q, ...(await directory.people({ q, group, limit: MOST_FOUND, signal })) };
  }, [q, group], 'directory');
  return { people: value?.items, more: value ? value.total - value.items.length : 0, current: !q || value?.q === q, error };
}
