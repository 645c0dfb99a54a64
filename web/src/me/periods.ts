// The days of leave, and what follows from them for other leave and for the return.

import type { StoredLeave, WorkingHours } from '@rollcall/sdk/schedule';
import { dayIn, daysAfter, todayIn } from '../language/days.js';
import { locale } from '../language/index.js';
import { startOfDay } from '../language/zones.js';

/** The most code points in a note. */
export const LONGEST_NOTE = 280;

export interface Period {
  first: string;
  last: string;
  note: string;
}

/** Returns the days that leave touches, also if a program has entered it with times. */
export function periodOf({ firstDay, lastDay, start, end, note = '' }: StoredLeave, timeZone?: string): Period {
  return {
    first: firstDay ?? dayIn(Date.parse(start), timeZone),
    last: lastDay ?? dayIn(Date.parse(end) - 1, timeZone),
    note,
  };
}

export const overlap = (a: Period, b: Period): boolean => a.first <= b.last && b.first <= a.last;

/** Returns the period that covers all, with each of their notes that fits. */
export function combined(periods: Period[]): Period {
  let note = '';
  for (const next of new Set(periods.map((period) => period.note).filter(Boolean))) {
    const longer = note ? `${note} · ${next}` : next;
    if ([...longer].length <= LONGEST_NOTE) note = longer;
  }
  const days = periods.flatMap(({ first, last }) => [first, last]).sort();
  return { first: days[0]!, last: days.at(-1)!, note };
}

/**
 * Returns the fields of the source `leave`. The node uses the times only if it knows no time zone of the person. An end
 * of `edited` that has a time of day keeps it, unless its day is changed.
 */
export function leaveFields({ first, last, note }: Period, timeZone?: string, edited?: StoredLeave) {
  const was = edited && periodOf(edited, timeZone);
  const midnight = (day: string) => startOfDay(day, timeZone).toISOString();
  const keepsStart = edited && !edited.firstDay && was?.first === first;
  const keepsEnd = edited && !edited.lastDay && was?.last === last;
  return {
    ...(keepsStart ? { start: edited.start } : { firstDay: first, start: midnight(first) }),
    ...(keepsEnd ? { end: edited.end } : { lastDay: last, end: midnight(daysAfter(last, 1)) }),
    note,
  };
}

const weekdays = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];

/** Returns the first working day after a day, as the node does. Without working hours, those are Monday to Friday. */
export function workingDayAfter(day: string, hours?: WorkingHours): string {
  const working: string[] = hours?.periods.length ? hours.periods.flatMap(({ days }) => days) : weekdays.slice(1, 6);
  const today = new Date(day).getUTCDay();
  return daysAfter(day, [1, 2, 3, 4, 5, 6].find((ahead) => working.includes(weekdays[(today + ahead) % 7]!)) ?? 7);
}

/** Formats a day, with its year unless that is the present one. */
export function dayName(day: string): string {
  const year = day.slice(0, 4) === todayIn().slice(0, 4) ? undefined : 'numeric';
  const parts = { timeZone: 'UTC', weekday: 'short', day: 'numeric', month: 'short', year } as const;
  return new Date(day).toLocaleDateString(locale, parts);
}
