// Says in the page's language why something has failed. The messages of the node and the SDK are for programmers.

import type { ErrorCode } from '@rollcall/sdk';
import type { Texts } from './en.js';

/** An error of the node or the SDK. One without a code is the page's own, and its message is for the reader already. */
export interface Failure {
  code?: string;
  message: string;
}

type Cause = keyof Texts;

/** Refusals of what a person has entered. They share a few codes, so their messages tell them apart. */
const refusals: [RegExp, Cause][] = [
  [/^(end|lastDay): has passed/, 'endHasPassed'],
  [/^end: must be after|^lastDay: must not be before|end: equals the start/, 'endBeforeStart'],
  [/^(end|lastDay): must be within|lasts at most/, 'causeTooFar'],
  [/^periods: have \d+ days/, 'causeManyHours'],
  [/\btimeZone: /, 'causeZone'],
  [/^a user has at most \d+ (plans|periods of leave)|^the user's leave has/, 'causeManyPlans'],
  [/^name: the key .* is named/, 'causeKeyName'],
  [/^name: /, 'causeBadKeyName'],
  [/^there are \d+ (keys|calendar links) already: /, 'causeRemoveOne'],
  [/ (keys|calendar links) already/, 'causeLimit'],
  [/^this is not an iCalendar link|^only one link|^a link must not be longer/, 'causeNoLink'],
  [/^a link must not contain/, 'causeLinkPassword'],
  [/^photo: /, 'notAPhoto'],
  [/\bphone: /, 'notAPhone'],
  [/^group: the directory has no group|^the directory has no group/, 'causeNoTeam'],
  [/has no directory|directory is off/, 'causeNoDirectory'],
];

const codes: [Cause, ErrorCode[]][] = [
  ['causeNoAnswer', ['no_answer', 'too_slow', 'no_gateway']],
  ['causeRate', ['rate_limited', 'publish_rate', 'enumeration_guard']],
  ['causeRights', ['forbidden']],
  ['causeSignIn', ['no_token', 'token_expired', 'token_invalid', 'token_missing', 'token_too_large']],
  ['signedOut', ['ended']],
  ['causeNote', ['bad_note']],
  ['causeTime', ['bad_duration']],
  ['causeNoUser', ['bad_id']],
  ['causeGone', ['not_found']],
  ['causeTooLarge', ['too_large']],
  ['causeManyBlocks', ['too_many_blocks']],
  ['causeManyWindows', ['too_many_endpoints']],
  ['causeLimit', ['subscription_limit', 'publisher_full', 'too_many_ids']],
  ['causeUnconfirmed', ['outcome_unknown']],
  ['causeServer', ['internal', 'storage_failed', 'storage_low', 'older_member', 'issuer_unavailable']],
  [
    'causeBusy',
    ['overloaded', 'moved', 'going_away', 'min_copies', 'memory_low', 'too_many_connections', 'too_many_from_address'],
  ],
];

/** Returns the name of the text for an error that has a code. */
export function causeOf({ code, message }: Failure): Cause {
  const refusal = refusals.find(([pattern]) => pattern.test(message));
  return refusal?.[1] ?? codes.find(([, all]) => all.includes(code as ErrorCode))?.[0] ?? 'causeOther';
}
