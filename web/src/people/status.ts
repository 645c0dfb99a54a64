// The words for a presence, in the page's language.

import type { Presence } from '@rollcall/sdk';
import { lastSeen, words, type Shown } from '@rollcall/sdk/display';
import { locale, t, texts } from '../language/index.js';
import type { Place } from './roster.js';

export const statusText = (presence: Shown | undefined): string => (presence ? words(presence, texts) : '');

export const seenText = (presence: Shown): string => lastSeen(presence, Date.now(), texts, locale);

export const hoursText = ({ outsideWorkingHours }: Shown): string => (outsideWorkingHours ? t('outsideHours') : '');

export function placeOf(presence: Shown | undefined): Place | undefined {
  const type = presence?.location?.type;
  return type === 'Unspecified' ? undefined : type;
}

/** Reports whether a person is at their device and has nothing on. */
export const isFree = ({ availability, outOfOffice }: Presence): boolean => availability === 'Available' && !outOfOffice;
