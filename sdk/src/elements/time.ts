// The durations that users can choose, and the formatting of times. No DOM or I/O.

import type { Presence } from '../protocol.js';
import { english, type Texts } from './texts.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

export const durations = [
  ['PT15M', 'minutes15'], ['PT30M', 'minutes30'], ['PT1H', 'hour1'], ['PT2H', 'hours2'], ['PT4H', 'hours4'], ['today', 'today'], ['week', 'week'],
] as const satisfies [string, keyof Texts][];

/**
 * Converts a choice from `durations` to a source's `duration`. A day ends at local midnight, and a week at the end of
 * Sunday.
 */
export function lasting(choice: string, now: number): { duration?: string } {
  if (choice !== 'today' && choice !== 'week') return choice ? { duration: choice } : {};
  const day = new Date(now);
  const days = choice === 'today' ? 1 : (8 - day.getDay()) % 7 || 7;
  const end = new Date(day.getFullYear(), day.getMonth(), day.getDate() + days).getTime();
  return { duration: `PT${Math.ceil((end - now) / 1000)}S` };
}

/** Formats a future time as briefly as possible. */
export function moment(time: string, now: number, locale?: string): string {
  const at = new Date(time);
  const ahead = at.getTime() - now;
  const day: Intl.DateTimeFormatOptions = ahead < 6 * DAY ? { weekday: 'short' } : { day: 'numeric', month: 'short' };
  return at.toLocaleString(locale, { hour: 'numeric', minute: '2-digit', ...(ahead >= 12 * HOUR && day) });
}

const absent = new Set(['AvailableIdle', 'BusyIdle', 'Away', 'Offline']);
const formats = new Map<string | undefined, Intl.RelativeTimeFormat>();

/**
 * Returns a text such as "Last seen 5 min. ago" for a user who is idle, away or offline, and '' for others. Their
 * `lastActive` is out of date, because input alone sends no update to watchers.
 */
export function lastSeen({ availability, lastActive }: Pick<Presence, 'availability' | 'lastActive'>, now: number, texts: Texts = english, locale?: string): string {
  if (!lastActive || !absent.has(availability)) return '';
  const ms = now - Date.parse(lastActive);
  const [length, unit] = ms < HOUR ? [MINUTE, 'minute' as const] : ms < DAY ? [HOUR, 'hour' as const] : [DAY, 'day' as const];
  const format = formats.get(locale) ?? new Intl.RelativeTimeFormat(locale, { style: 'short' });
  formats.set(locale, format);
  return texts.lastSeen.replace('{}', ms >= MINUTE ? format.format(-Math.floor(ms / length), unit) : texts.justNow);
}
