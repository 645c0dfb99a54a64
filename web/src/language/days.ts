// Days of the calendar, each written as the value of a `date` field. No DOM.

import { wallTime } from './zones.js';

const DAY = 86_400_000;

const dayOf = (wall: number) => new Date(wall).toISOString().slice(0, 10);

export const dayIn = (moment: number, timeZone?: string): string => dayOf(wallTime(moment, timeZone));

export const todayIn = (timeZone?: string): string => dayIn(Date.now(), timeZone);

/** Reports whether the value of a field is complete, with a year of four digits. */
export const isDay = (value: string): boolean => /^\d{4}-\d\d-\d\d$/.test(value);

export const daysAfter = (day: string, count: number): string => dayOf(Date.parse(day) + count * DAY);

export const daysBetween = (from: string, to: string): number => (Date.parse(to) - Date.parse(from)) / DAY;
