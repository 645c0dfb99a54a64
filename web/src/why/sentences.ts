// Puts an explanation into everyday words. The node's own sentences are for operators and in English, so these are built
// from its rules and kinds.

import { availabilities, type Activity, type ExplainedSource, type Explanation } from '@rollcall/sdk';
import { t, texts, type TextName } from '../language/index.js';
import { when } from '../language/time.js';
import { places } from '../people/roster.js';
import { absenceText, statusText } from '../people/status.js';

/** Returns a text whose name contains a value from the node. A newer node may send values that have no text. */
export function optional(name: string, values?: Record<string, string>): string {
  return name in texts ? t(name as TextName, values) : '';
}

export function summary({ at, presence, rule, sources }: Explanation, past: boolean, timeZone?: string): string {
  const until = sources.find(({ outcome }) => outcome === 'won')?.until;
  const ends = !past && until && ['preferred', 'meeting', 'focus'].includes(rule) && t('lastsUntil', { time: when(until) });
  const shown = t(past ? 'youWereShown' : 'youAreShown', { status: statusText(presence), time: when(at) });
  const kept = !past && presence.forced?.withoutDevice && t('statusKept');
  const back = !past && presence.backAt && t('othersAlsoSee', { text: absenceText(presence, timeZone) });
  return [shown, optional(`${past ? 'was' : 'is'}_${rule}`), ends, kept, back].filter(Boolean).join(' ');
}

/** Names a source. For a calendar, and for whatever an API key has published, it adds the source's key and that name. */
export function sourceName({ kind, key, name, by }: ExplainedSource, endpoint: string | undefined): string {
  if (kind === 'device' && endpoint && key.endsWith(endpoint)) return t('thisBrowser');
  if (name === 'usual location') return t('usualLocation');
  if (name.startsWith('leave ')) return t('source_leave');
  const label = (kind === 'device' && optional(`device_${name.split(' ')[0]}`)) || optional(`source_${kind}`) || t('source_other');
  const origin = by || kind === 'calendar' ? [...new Set([name.split(' ')[1], by])].filter(Boolean).join(', ') : '';
  return origin ? `${label} (${origin})` : label;
}

/** Names a source for its own user, to whom the generated key of a pasted link says nothing. */
export function ownSourceName(source: ExplainedSource, endpoint: string | undefined): string {
  return source.kind === 'calendar' && / link-[a-z2-7]{12}\b/.test(source.name) ? t('source_calendar') : sourceName(source, endpoint);
}

/** Returns the status or location that a source has published, and its end. */
export function sourceSays({ kind, said, until }: ExplainedSource): string {
  const [, first, activity] = (kind !== 'note' && /^(\w+)(?: \((\w+)\))?$/.exec(said)) || [];
  const availability = availabilities.find((known) => known === first);
  const place = kind === 'location' && places.find((known) => known === first);
  return [place && t(place), availability && statusText({ availability, activity: activity as Activity }), until && t('until', { time: when(until) })].filter(Boolean).join(', ');
}
