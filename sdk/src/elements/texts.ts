// The texts of the elements. An app can override any of them: use(client, { texts: { Busy: 'Beschäftigt' } }).
// {} is a placeholder for a number, a time or a status.

import type { WatchedPresence } from '../stale.js';
import type { Activity, Presence } from '../protocol.js';

export const english = {
  Available: 'Available',
  AvailableIdle: 'Available, idle',
  Busy: 'Busy',
  BusyIdle: 'Busy, idle',
  DoNotDisturb: 'Do not disturb',
  BeRightBack: 'Be right back',
  Away: 'Away',
  Offline: 'Offline',
  PresenceUnknown: 'Status unknown',
  lastKnown: 'Last known: {}',
  InACall: 'In a call',
  InAConferenceCall: 'In a conference call',
  InAMeeting: 'In a meeting',
  Presenting: 'Presenting',
  Focusing: 'Focusing',
  UrgentInterruptionsOnly: 'Urgent interruptions only',
  OutOfOffice: 'Out of office',
  idle: 'idle',
  Office: 'Office',
  Remote: 'Remote',
  TimeOff: 'Time off',
  lastSeen: 'Last seen {}',
  justNow: 'just now',
  countAvailable: '{} available',
  countBusy: '{} busy',
  countAway: '{} away',
  countOffline: '{} offline',
  countPresenceUnknown: '{} unknown',
  search: 'Search',
  people: 'People',
  nobody: 'Nobody found',
  disconnected: 'Not connected',
  status: 'Status',
  automatic: 'Automatic',
  appearAway: 'Appear away',
  appearOffline: 'Appear offline',
  duration: 'Duration',
  default: 'A week (busy: a day)',
  minutes15: '15 minutes',
  minutes30: '30 minutes',
  hour1: '1 hour',
  hours2: '2 hours',
  hours4: '4 hours',
  today: 'Today',
  week: 'This week',
  derived: 'From your devices, calls and calendar',
  set: 'Set by you',
  setUntil: 'Set by you until {}',
  note: 'Note',
  notePrompt: 'What should others know?',
  noteUntil: 'note until {}',
  keep: 'Keep for',
  untilCleared: 'Until I clear it',
  left: '{} left',
  clear: 'Clear',
  share: 'Share note',
};

/** The texts of `<presence-room>`. */
export const englishRoom = {
  roomMembers: 'Here now',
  roomMember: '{}: {}',
  roomMore: '{} more',
  roomSomebody: 'Somebody',
  roomRefused: 'Who is here cannot be shown',
  typingOne: '{} is typing…',
  typingTwo: '{} and {} are typing…',
  typingMany: 'Several people are typing…',
};

type Added = 'lastKnown' | 'disconnected'; // optional, so that an app's complete table from an earlier release still compiles
export type Texts = Omit<typeof english, Added> & Partial<Pick<typeof english, Added> & typeof englishRoom>;

/** The fields of a presence that are needed to display it. */
export type Shown = Pick<Presence, 'availability'> & Partial<WatchedPresence>;
export const unknown: Shown = { availability: 'PresenceUnknown' };

type Doing = Activity & keyof Texts;

// Activities that add information to the availability, and so have their own text.
const details = new Set<Activity>([
  'InACall', 'InAConferenceCall', 'InAMeeting', 'Presenting', 'Focusing', 'UrgentInterruptionsOnly', 'OutOfOffice',
]);

/** Returns the status text of a presence. A stale presence is labeled as the last known one. */
export function words(presence: Shown, texts: Texts = english): string {
  const said = statusWords(presence.lastKnown ?? presence, texts);
  return presence.stale ? (texts.lastKnown ?? english.lastKnown).replace('{}', said) : said;
}

function statusWords({ availability, activity, outOfOffice }: Shown, texts: Texts): string {
  const detail = activity && details.has(activity) ? texts[activity as Doing] : undefined;
  const base = detail && availability === 'BusyIdle' ? `${detail}, ${texts.idle}` : detail ?? texts[availability] ?? texts.PresenceUnknown;
  if (!outOfOffice || activity === 'OutOfOffice') return base;
  return availability === 'Offline' ? texts.OutOfOffice : `${base}, ${texts.OutOfOffice.replace(/./, (first) => first.toLocaleLowerCase())}`;
}

/** Returns the user's out-of-office message, which may name a stand-in, else their note, else ''. */
export function noteOf({ note, outOfOffice }: Shown): string {
  return outOfOffice?.message || note?.content || '';
}

/** Returns the label of the user's work location, or '' if none is set. */
export function placeOf({ location }: Shown, texts: Texts = english): string {
  return location && location.type !== 'Unspecified' ? texts[location.type] ?? '' : '';
}
