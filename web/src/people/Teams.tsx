// The choice of a view: everybody, favourites, and teams with their live counts. A search also finds teams.

import type { Group } from '@rollcall/sdk/directory';
import { everybody } from '@rollcall/sdk/groups';
import type { ComponentChildren } from 'preact';
import { useConnection, useLoaded } from '../connection.js';
import { t } from '../language/index.js';
import { fragment } from '../route.js';
import { useStore } from '../store.js';
import { Icon } from '../ui/Icon.js';
import { useViewer } from '../viewer.js';
import { typingEnded, useGroupRoster, type Roster } from './roster.js';
import { useView } from './view.js';

const MOST_TEAMS = 15; // in each of the two lists; each team is a watch

export function Teams({ query, onChosen }: { query: string; onChosen(): void }) {
  const { directory } = useConnection();
  const { me, favourites, development } = useViewer();
  const [view, q] = [useView(), query.trim()];
  const starred = useStore(favourites)?.length ?? 0;
  const all = useCounts(me.directory ? everybody : undefined);
  const { value: page } = useLoaded(async (signal) => {
    if (q) await typingEnded(signal);
    return me.directory ? directory.groups({ q, limit: MOST_TEAMS }) : undefined;
  }, [q, me.directory], 'directory');
  const own = q ? [] : me.groups.slice(0, MOST_TEAMS);
  const others = page?.items.filter(({ id }) => !own.some((group) => group.id === id)) ?? [];
  const item = (href: string, current: boolean, ...content: ComponentChildren[]) => (
    <li key={href}><a href={href} aria-current={current && !q ? 'page' : undefined} onClick={onChosen}>{content}</a></li>
  );
  const teams = (heading: string, groups: Group[]) => groups.length > 0 && !all.error && (
    <>
      <h2>{heading}</h2>
      <ul>{groups.map(({ id, name }) => item(fragment({ team: id }), view.group === id, <bdi>{name}</bdi>, <TeamAvailable group={id} />))}</ul>
    </>
  );
  if (!me.directory && !development) return null;
  return (
    <nav class="teams" aria-label={t('teams')}>
      <ul>
        {me.directory && item('#everybody', view.group === everybody, <Icon name="people" />, <span>{t('everybody')}</span>, <Available roster={all} />)}
        {item('#favourites', view.list === 'favourites', <Icon name="star" />, <span>{t('favourites')}</span>, starred > 0 && <small>{starred}</small>)}
        {development && item('#accounts', view.list === 'accounts', <Icon name="code" />, <span>{t('accounts')}</span>)}
      </ul>
      {teams(t('yourTeams'), own)}
      {teams(t(own.length ? 'otherTeams' : 'teams'), others)}
      {page?.next && <p class="muted small">{t('moreTeams')}</p>}
    </nav>
  );
}

/** Returns the teams that match a search, and none for ''. */
export function useFoundTeams(q: string): Group[] {
  const { directory } = useConnection();
  const { value } = useLoaded(async (signal) => (q ? { q, ...(await directory.groups({ q, limit: MOST_TEAMS, signal })) } : undefined), [q], 'directory');
  return value?.q === q ? value.items : [];
}

const useCounts = (group: string | undefined) => useGroupRoster(group, {}, { offset: 0, size: 0 });

const TeamAvailable = ({ group }: { group: string }) => <Available roster={useCounts(group)} />;

function Available({ roster }: { roster: Roster }) {
  if (roster.loading || roster.error) return null;
  const counts = { n: roster.count('Available'), total: roster.total };
  return (
    <small title={t('availableOf', counts)}>
      <span aria-hidden="true"><b>{t('number', counts)}</b>/{t('number', { n: counts.total })}</span>
      <span class="unseen">{t('availableOf', counts)}</span>
    </small>
  );
}
