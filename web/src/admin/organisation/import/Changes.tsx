// What an import would change, or has changed.

import { useState } from 'preact/hooks';
import { locale } from '../../../language/index.js';
import { count, counted, people } from '../../format.js';
import type { Effect, Mentions, Report } from './requests.js';
import { fieldLabels, withoutFlags } from './wording.js';

/** The number of names that a list shows until all are asked for. */
const FIRST_NAMES = 20;

export function mention({ count: total, names }: Mentions): string {
  return names.join('; ') + (total > names.length ? `; and ${count(total - names.length)} more` : '');
}

const teams = (n: number) => counted(n, 'team');

/** A total also counts the people under other headings, and those who are not listed. */
const inAll = (listed: number, total: number) => (listed < total ? ' in all, among them' : '');

interface Heading {
  kind: string;
  text: (n: number, report: Report) => string;
  /** The words before the effect's time. */
  at?: string;
}

/** The kinds of effect, the most important first. */
const headings: Heading[] = [
  { kind: 'refused', text: (n) => `${people(n)} left unchanged, because the row is refused` },
  { kind: 'lockedOut', text: (n) => `${people(n)} deactivated and signed out at once`, at: 'leaving date' },
  { kind: 'removed', text: (n) => `${people(n)} removed and signed out at once` },
  { kind: 'letIn', text: (n) => `${people(n)} allowed to sign in again at once`, at: 'until' },
  { kind: 'renamed', text: (n) => `${people(n)} renamed at once, with another user id` },
  { kind: 'leaves', text: (n) => `${people(n)} signed out later`, at: 'on' },
  { kind: 'stays', text: (n) => `${people(n)} no longer leaving`, at: 'would have been signed out on' },
  { kind: 'keptOut', text: (n) => `${people(n)} still deactivated`, at: 'left on' },
  { kind: 'added', text: (n, r) => `${people(r.added)} added${inAll(n, r.added)}` },
  { kind: 'addedInactive', text: (n) => `${people(n)} added as deactivated`, at: 'left on' },
  { kind: 'updated', text: (n, r) => `${people(r.updated)} updated${inAll(n, r.updated)}` },
  { kind: 'teamAdded', text: (n) => `${teams(n)} added` },
  { kind: 'teamRenamed', text: (n) => `${teams(n)} renamed` },
  { kind: 'teamRemoved', text: (n) => `${teams(n)} removed` },
];

/** Formats a time as the person's own clock shows it, with its offset. */
function ownTime(at: string): string {
  const clock = new Date(`${at.slice(0, 19)}Z`);
  const offset = at.slice(19).replace('Z', '');
  return `${clock.toLocaleString(locale, { dateStyle: 'medium', timeStyle: 'short', hourCycle: 'h23', timeZone: 'UTC' })} UTC${offset}`;
}

function details({ kind, was, at, reason, fields = [] }: Effect, heading: Heading): string {
  const changes = fields
    .filter(({ field }) => kind !== 'added' || !['displayName', 'givenName', 'familyName', 'mail'].includes(field))
    .map(({ field, from, to }) => {
      const label = field === 'groups' ? 'Teams' : (fieldLabels[field] ?? field);
      if (!to) return `${label} “${from}” removed`;
      return from ? `${label} “${from}” becomes “${to}”` : `${label} “${to}”`;
    });
  return [was && `was ${was}`, at && `${heading.at} ${ownTime(at)}`, reason, ...changes].filter(Boolean).join(', ');
}

function Effects({ heading, report }: { heading: Heading; report: Report }) {
  const [all, setAll] = useState(false);
  const effects = report.effects?.filter(({ kind }) => kind === heading.kind) ?? [];
  if (effects.length === 0) return null;
  return (
    <li>
      <b class={heading.kind === 'refused' ? 'trouble' : undefined}>{heading.text(effects.length, report)}</b>
      <ul class="bullets">
        {(all ? effects : effects.slice(0, FIRST_NAMES)).map((effect) => {
          const text = details(effect, heading);
          return (
            <li>
              <bdi>{effect.name}</bdi>
              {effect.address && ` (${effect.address})`}
              {text && `: ${text}`}
            </li>
          );
        })}
      </ul>
      {!all && effects.length > FIRST_NAMES && (
        <button class="inline" onClick={() => setAll(true)}>
          Show {count(effects.length - FIRST_NAMES)} more
        </button>
      )}
    </li>
  );
}

export function Changes({ report: r }: { report: Report }) {
  const lines = [
    r.unlisted && `${people(r.unlisted)} of those added or updated not listed here`,
    r.unchanged && `${people(r.unchanged)} unchanged`,
    r.managed && `${people(r.managed)} left alone, because they come from your provider or from LDAP`,
    r.skipped && `${counted(r.skipped, 'row')} skipped`,
    r.joined + r.left && `Team members: ${count(r.joined)} added, ${count(r.left)} removed`,
  ];
  return (
    <>
      <ul class="bullets" aria-label="Changes">
        {headings.map((heading) => (
          <Effects key={heading.kind} heading={heading} report={r} />
        ))}
        {lines.filter(Boolean).map((line) => (
          <li>{line}</li>
        ))}
      </ul>
      {r.warnings?.map((warning) => (
        <p class="stale">{withoutFlags(warning)}</p>
      ))}
    </>
  );
}
