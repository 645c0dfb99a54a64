// Days of the calendar, each written as the value of a `date` field. No DOM.

import { startOfDay, wallTime } from './zones.js';

const DAY = 86_400_000;

const dayOf = (wall: number) => new Date(wall).toISOString().slice(0, 10);

export const todayIn = (timeZone?: string): string => dayOf(wallTime(Date.now(), timeZone));

export const daysAfter = (day: string, count: number): string => dayOf(Date.parse(day) + count * DAY);

/** Returns the fields of leave in whole days. The node uses the times only if it knows no time zone of the person. */
export function leaveTimes(firstDay: string, lastDay: string, timeZone?: string) {
  const start = (day: string) => startOfDay(day, timeZone).toISOString();
  return { firstDay, lastDay, start: start(firstDay), end: start(daysAfter(lastDay, 1)) };
}
