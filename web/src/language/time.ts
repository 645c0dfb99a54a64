// The one way in which the page writes times.

import { useEffect } from 'preact/hooks';
import { useRedraw } from '../store.js';
import { locale } from './index.js';

const DAY = 86_400_000;
const formats = new Map<string, Intl.DateTimeFormat>();

function format(date: Date, options: Intl.DateTimeFormatOptions): string {
  const key = locale + JSON.stringify(options);
  if (!formats.has(key)) formats.set(key, new Intl.DateTimeFormat(locale, options));
  return formats.get(key)!.format(date);
}

/** Formats a time of day, here or in another time zone. */
export const timeOfDay = (date: Date, timeZone?: string): string => format(date, { timeStyle: 'short', timeZone });

export const weekday = (date: Date, length: 'short' | 'long' = 'short'): string => format(date, { weekday: length });

export const longDate = (date: Date): string => format(date, { weekday: 'long', day: 'numeric', month: 'long' });

/** Formats a moment as its time of day. Another day adds its weekday, and one that is six days away or more its date. */
export function when(moment: string | number | Date): string {
  const [date, now] = [new Date(moment), new Date()];
  if (date.toDateString() === now.toDateString()) return timeOfDay(date);
  if (Math.abs(date.getTime() - now.getTime()) < 6 * DAY) return `${weekday(date)} ${timeOfDay(date)}`;
  const year = date.getFullYear() === now.getFullYear() ? undefined : 'numeric';
  return `${format(date, { day: 'numeric', month: 'short', year })} ${timeOfDay(date)}`;
}

/** Returns the value of a `datetime-local` field for a moment. */
export function fieldValue(date: Date): string {
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** Renders the calling component again every `ms`, and returns the current time. */
export function useNow(ms: number): number {
  const redraw = useRedraw();
  useEffect(() => {
    const timer = setInterval(redraw, ms);
    return () => clearInterval(timer);
  }, [ms]);
  return Date.now();
}
