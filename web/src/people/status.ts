// The words for a presence, in the page's language.

import type { Presence } from '@rollcall/sdk';
import { lastSeen, words, type Shown } from '@rollcall/sdk/display';
import { locale, t, texts } from '../language/index.js';
import { when } from '../language/time.js';
import { wallTime } from '../language/zones.js';
import type { Place } from './roster.js';

export const statusText = (presence: Shown | undefined): string => (presence ? words(presence, texts) : '');

export const seenText = (presence: Shown): string => lastSeen(presence, Date.now(), texts, locale);

const MINUTE = 60_000;
const DAY = 86_400_000;

const dayOf = (wall: number) => wall - (wall % DAY);

/** Returns the day that begins at a moment in `timeZone`, as midnight in UTC. 23:59 counts as midnight. */
function dayAt(moment: string, timeZone?: string): number | undefined {
  const wall = wallTime(Date.parse(moment), timeZone) + MINUTE;
  return wall % DAY <= MINUTE ? dayOf(wall) : undefined;
}

function dayText(day: number): string {
  const year = day - Date.now() > 300 * DAY ? 'numeric' : undefined;
  return new Date(day).toLocaleDateString(locale, { timeZone: 'UTC', weekday: 'short', day: 'numeric', month: 'short', year });
}

/** Formats a moment, without its time if that is midnight. */
export function dayOrTime(moment: string, timeZone?: string): string {
  const day = dayAt(moment, timeZone);
  return day ? dayText(day) : when(moment);
}

/**
 * Says when an absence ends. A day is the person's, and a time of day is the viewer's. `backOn` is a working day. Other
 * whole days that end before a weekend are named by the last.
 */
export function returnText(backAt: string, timeZone?: string, backOn?: string): string {
  const day = backOn ? Date.parse(backOn) : dayAt(backAt, timeZone);
  if (!day) {
    const moment = Date.parse(backAt);
    const [wall, ahead] = [wallTime(moment, timeZone), moment - Date.now()];
    const distantMorning = ahead > 6 * DAY && wall % DAY < DAY / 2;
    const otherDayHere = ahead > DAY && dayOf(wall) !== dayOf(wallTime(moment));
    return t('backAt', { time: distantMorning || otherDayHere ? dayText(wall) : when(backAt) });
  }
  return !backOn && [6, 0].includes(new Date(day).getUTCDay()) ? t('awayThrough', { day: dayText(day - DAY) }) : t('backAt', { time: dayText(day) });
}

/**
 * Says until when a person is out of office or outside their working hours. `short` is for rows.
 * `timeZone` is that of their directory entry, the only one that rows know too.
 */
export function absenceText({ availability, outOfOffice, outsideWorkingHours, backAt, backOn }: Shown, timeZone?: string, short = false): string {
  if (outOfOffice) return backAt ? returnText(backAt, timeZone, backOn) : '';
  if (!outsideWorkingHours) return '';
  if (short && availability !== 'Offline') return t('outsideHours'); // "Back" would say that they are absent
  return backAt ? t(short ? 'backAt' : 'outsideHoursUntil', { time: when(backAt) }) : t('outsideHours');
}

export function placeOf(presence: Shown | undefined): Place | undefined {
  const type = presence?.location?.type;
  return type === 'Unspecified' ? undefined : type;
}

export const isOnLeave = (presence: Shown | undefined): boolean => !!presence?.outOfOffice || placeOf(presence) === 'TimeOff';

/** Reports whether a person is at their device and has nothing on. */
export const isFree = ({ availability, outOfOffice }: Presence): boolean => availability === 'Available' && !outOfOffice;
