// The tenant's keys: those of wall displays and programs, and those that people have made for themselves.

import { useState } from 'preact/hooks';
import { locale } from '../../language/index.js';
import { ConfirmButton } from '../actions.js';
import { request, useAnswer } from '../api.js';
import { count } from '../format.js';
import { Answered, Missing, Panel } from '../parts.js';
import { readTeams, type Team } from '../people/entries.js';
import { useNames } from '../people/names.js';
import { linkToPerson } from '../place.js';
import type { Gathered } from '../reports.js';
import { Section } from './controls.js';
import { NewDisplay, NewProgramKey, Secret, type Created } from './NewKey.js';
import type { SectionProps } from './tenant.js';

interface Key {
  id: string;
  name: string;
  scopes: string[];
  user?: string;
  userName?: string;
  /** The team that a wall display was set up to show, or * for everybody. */
  group?: string;
  created: string;
  expires?: string;
  lastUsed?: string;
}

type Revoked = Gathered & { key: Key };

const permissions: Record<string, string> = {
  'Presence.Read.All': 'reads statuses',
  'Presence.Wall.Read': 'shows a wall display',
  'Presence.ReadWrite.All': 'sets statuses',
  'Presence.Sources.ReadWrite.All': 'reports meetings and calls',
  'Presence.Changes.Read.All': 'follows every change',
  'Presence.Devices.Read.All': 'sees devices, also of those who appear offline',
  'Presence.Policy.ReadWrite.All': 'changes the privacy rules',
  'Presence.CalendarLinks.Read.All': 'reads calendar links',
  'Presence.Connectors.ReadWrite.All': 'runs connectors',
  'Directory.Read.All': 'reads the directory',
  'Directory.ReadWrite.All': 'adds and removes people',
};

const day = (moment: string) => new Date(moment).toLocaleDateString(locale, { dateStyle: 'medium' });

function dates({ created, expires, lastUsed }: Key): string {
  const end = expires ? ` · ${Date.parse(expires) < Date.now() ? 'expired' : 'valid until'} ${day(expires)}` : '';
  return `Created ${day(created)} · ${lastUsed ? `last used ${day(lastUsed)}` : 'not used yet'}${end}`;
}

function purpose({ scopes, group }: Key, teams?: Team[]): string {
  const may = scopes.map((name) => permissions[name] ?? name).join(', ');
  if (!group || !teams) return may;
  if (group === '*') return `${may} of everybody`;
  const team = teams.find(({ id }) => id === group);
  return team ? `${may} of the team “${team.name}”` : `${may} of a team that no longer exists. Add a new display.`;
}

export function Keys(props: SectionProps) {
  const { tenant, site, directory } = props;
  const [round, setRound] = useState(0);
  const [created, setCreated] = useState<Created[]>([]);
  const [revoked, setRevoked] = useState<Revoked>();
  const onCreated = (one?: Created) => {
    if (one) setCreated((earlier) => [one, ...earlier]);
    setRound((n) => n + 1);
  };
  const onRevoked = (one?: Revoked) => {
    setRevoked(one);
    setCreated((all) => all.filter(({ key }) => key.id !== one?.key.id));
    setRound((n) => n + 1);
  };
  return (
    <>
      <Section title="Displays and keys">
        <p class="muted">A key lets a wall display or a program use Rollcall without anybody signing in.</p>
        <div class="line wrap">
          {site.pageUrl && directory.enabled ? (
            <NewDisplay {...props} onEnd={onCreated} />
          ) : (
            <p>A wall display needs the directory, and a node that serves the page.</p>
          )}
          <NewProgramKey {...props} onEnd={onCreated} />
        </div>
      </Section>
      <div class="stack" role="status">
        {created.map((one) => (
          <Secret key={one.key.id} created={one} {...props} />
        ))}
        {revoked && <p class="news">“{revoked.key.name}” is revoked.</p>}
        {revoked && <Missing report={revoked} consequence="has not confirmed this" />}
      </div>
      <Panel title="Keys of displays and programs">
        <List personal={false} {...{ tenant, round, onRevoked }} />
      </Panel>
      <Panel title="People’s own keys">
        <List personal {...{ tenant, round, onRevoked }} />
      </Panel>
    </>
  );
}

function List({
  tenant,
  personal,
  round,
  onRevoked,
}: {
  tenant: string;
  personal: boolean;
  round: number;
  onRevoked: (revoked?: Revoked) => void;
}) {
  const answer = useAnswer(() => request<{ total: number; keys: Key[] }>('GET', 'keys', { tenant, personal }), [round]);
  const nameOf = useNames(answer.value?.keys.flatMap(({ user }) => user ?? []));
  const teams = useAnswer(async () => (personal ? [] : readTeams(tenant)), [round]).value;
  const row = (key: Key) => (
    <li key={key.id}>
      <div class="grow">
        <bdi class="label">{key.name}</bdi>
        <p class="sentence">
          {key.user ? (
            <a href={linkToPerson(key.user)}>
              <bdi>{nameOf(key.user, key.userName)}</bdi>
            </a>
          ) : (
            purpose(key, teams)
          )}
        </p>
        <p class="muted small">{dates(key)}</p>
      </div>
      <ConfirmButton
        label="Revoke"
        title={`Revoke “${key.name}”?`}
        verb="Revoke"
        act={() => request<Revoked>('DELETE', 'keys', { tenant, key: key.id })}
        onEnd={onRevoked}
      >
        <p>Whatever uses this key stops working at once. This cannot be undone.</p>
      </ConfirmButton>
    </li>
  );
  return (
    <Answered answer={answer}>
      {({ total, keys }) => (
        <>
          {total ? <ul class="records">{keys.map(row)}</ul> : <p class="muted">None.</p>}
          {total > keys.length && (
            <p class="muted">
              These are the newest {count(keys.length)} of {count(total)}.
            </p>
          )}
        </>
      )}
    </Answered>
  );
}
