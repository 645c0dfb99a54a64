// What a leaving date means. It is the first day on which a person is out, or the moment from which they are.

import { daysAfter, todayIn } from '../../language/days.js';
import { dayText, type Entry } from './entries.js';

const isMoment = (expires: string) => expires.includes('T');

/** Returns the time zone in which a person's leaving date counts. One that they have set themselves does not. */
export const zoneOf = ({ timeZone, own }: Pick<Entry, 'timeZone' | 'own'>): string =>
  (!own?.includes('timeZone') && timeZone) || 'UTC';

export const hasCome = (expires: string | undefined, zone: string): boolean =>
  !!expires && (isMoment(expires) ? Date.parse(expires) <= Date.now() : expires <= todayIn(zone));

/** Returns the last day or moment at which a person can sign in. */
export const lastDayText = (expires: string): string =>
  isMoment(expires) ? `${dayText(expires)}, until ${expires.slice(11, 16)}` : dayText(daysAfter(expires, -1));
