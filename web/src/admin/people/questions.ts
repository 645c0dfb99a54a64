// What the form asks before it saves an edit that signs somebody out, or lets somebody in.

import { labels, type Edit, type Edited, type Entry, type FieldName } from './entries.js';
import { hasCome, lastDayText, zoneOf } from './leaving.js';

export interface Question {
  texts: string[];
  verb: string;
  /** The edit that a yes sends. */
  edit: Edit;
}

/** Returns the question for an edit of `entry` whose result would be `trial`, if it needs one. */
export function questionOf(edit: Edit, trial: Edited, signIn: FieldName, entry?: Entry): Question | undefined {
  const { person, renamed } = trial;
  const wasIn = !entry || entry.active;
  const key = labels[signIn].toLowerCase();
  const question: Question = { texts: [], verb: 'Save and sign out', edit };
  if (renamed && wasIn) {
    question.texts.push(
      `${person.name} is signed out, and their personal keys and calendar links end. From now on they can sign in only with the ${key} ${person[signIn]}.`,
    );
  }
  const ownDate = edit.expires ?? entry?.expires ?? '';
  if (wasIn && !person.active && hasCome(ownDate, zoneOf(person))) {
    question.texts.push(
      `The last day of ${person.name} was ${lastDayText(ownDate)}. They are signed out at once, their keys end, and they cannot sign in again.`,
    );
  } else if ((wasIn && !person.active) || (!entry && person.revoked)) {
    question.texts.push(`Somebody with this ${key} was removed or locked out. Saving lets it sign in again.`);
    question.edit = { ...edit, active: true, expires: ownDate };
    if (!renamed) question.verb = 'Save and let in';
  }
  return question.texts.length ? question : undefined;
}
