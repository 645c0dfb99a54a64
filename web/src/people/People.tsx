// The people of the chosen view or search, with the controls above them.

import type { Person } from '@rollcall/sdk/directory';
import { everybody } from '@rollcall/sdk/groups';
import { useEffect, useRef, useState } from 'preact/hooks';
import { plain } from '@rollcall/sdk/display';
import { useClientState, useLoaded } from '../connection.js';
import { reasonOf, t } from '../language/index.js';
import { fragment } from '../route.js';
import { SavedStore, useStore } from '../store.js';
import { Icon } from '../ui/Icon.js';
import { useViewer } from '../viewer.js';
import { AddColleague } from './AddColleague.js';
import { isExternal } from './contacts.js';
import { Filters } from './Filters.js';
import { List } from './List.js';
import { useListedRoster, useOnlineFirst, useSearch, type Entry, type Filter, type Range, type Roster } from './roster.js';
import { Row } from './Row.js';
import { Search } from './Search.js';
import { useFoundTeams } from './Teams.js';
import { useGroupName, useView, type View } from './view.js';

const denseView = new SavedStore('dense', false);

function useShownPeople(view: View, q: string, filter: Filter, range: Range) {
  const { me, contacts, favourites } = useViewer();
  const starred = useStore(favourites);
  const saved = useLoaded(async () => starred && contacts.lookUp(starred), [starred, useStore(contacts.labels), me.directory], 'directory');
  const found = useSearch(me.directory ? q : '');
  // The directory cannot find people of other organisations, or anybody while it is off.
  const unlisted = new Map([...(saved.value ?? []), ...contacts.accounts].filter(({ user }) => !me.directory || isExternal(user)).map((person) => [person.user, person]));
  const matches = [...unlisted.values()].filter(({ name }) => plain(q).split(/\s+/).every((word) => plain(name).includes(word)));
  const searched = me.directory ? found.people && [...found.people, ...matches] : matches;
  const listed = useListedRoster(q ? searched : view.list && (view.list === 'accounts' ? contacts.accounts : saved.value), filter);
  const group = useOnlineFirst(view.group, filter, range);
  const roster = q || view.list ? { ...listed, error: q ? found.error : saved.error } : group;
  return { roster, more: q ? found.more : 0, current: found.current };
}

export function People({ query, onQuery, onChoose }: { query: string; onQuery(query: string): void; onChoose(person: Person): void }) {
  const { me } = useViewer();
  const [view, q, dense] = [useView(), query.trim(), useStore(denseView)];
  const [filter, setFilter] = useState<Filter>({});
  const [range, setRange] = useState<Range>({ offset: 0, size: 0 });
  const [entered, setEntered] = useState(false); // Enter was pressed in the search field, perhaps before its result came
  const { roster, more, current } = useShownPeople(view, q, filter, range);
  const teams = useFoundTeams(me.directory && current && !roster.total ? q : '');
  const groupName = useGroupName(view.group);
  const title = q ? t('searchResults') : view.list ? t(view.list) : groupName;
  const listRef = useRef<HTMLDivElement>(null);
  useEffect(() => setFilter({}), [!q]);
  useEffect(() => {
    if (!entered || !current) return;
    const first = roster.at(0);
    setEntered(false);
    if (first) onChoose(first.person);
  }, [entered, current]);
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== 'ArrowDown' && event.key !== 'Enter') return;
    event.preventDefault();
    if (event.key === 'Enter') setEntered(!event.isComposing);
    else listRef.current?.focus();
  };
  return (
    <section class="card people" aria-labelledby="people-title" data-stale={useClientState().status !== 'connected' || undefined}>
      <div class="head">
        <h1 id="people-title"><bdi>{title}</bdi> {!roster.loading && <span class="total">{t('number', { n: roster.total + more })}</span>}</h1>
        <Search query={query} onQuery={onQuery} onKeyDown={onKeyDown} />
        <button class="quiet round" aria-label={t('denseView')} title={t('denseView')} aria-pressed={dense} onClick={() => denseView.set(!dense)}><Icon name="dense" /></button>
        {view.group && (
          <a class="button quiet round wide-only" aria-label={t('boardView')} title={t('boardView')}
            href={fragment({ board: '', team: view.group === everybody ? undefined : view.group })}><Icon name="board" /></a>
        )}
      </div>
      <p class="unseen" role="status">{q && current && !roster.loading && t('foundCount', { n: roster.total + more })}</p>
      <Filters roster={roster} filter={filter} onChange={setFilter} />
      <Nobody roster={roster} empty={!q && view.list === 'favourites' ? t(me.directory ? 'noFavourites' : 'noColleagues') : t(teams.length ? 'onlyTeamsFound' : 'nobody')} />
      {teams.length > 0 && (
        <div class="line wrap found-teams">
          {teams.map(({ id, name }) => <a key={id} class="button" href={fragment({ team: id })} onClick={() => onQuery('')}><Icon name="people" /><bdi>{name}</bdi></a>)}
        </div>
      )}
      <List key={[q, view.list, view.group, filter.state, filter.place].join()} listRef={listRef} label={title} roster={roster} dense={dense}
        onRange={setRange} onChoose={onChoose} row={(entry) => <MarkedRow entry={entry} />} />
      {more > 0 && <p class="foot muted small">{t('moreFound', { n: more })}</p>}
      {view.list === 'favourites' && !q && <AddColleague />}
    </section>
  );
}

/** Says why a list is empty. `filtered` is the text for a list that has people, but shows none. */
export function Nobody({ roster: { error, loading, total, matching }, empty, filtered = t('nobodyMatches') }: { roster: Roster; empty: string; filtered?: string }) {
  const text = error ? t('listFailed', { reason: reasonOf(error) }) : loading || matching ? '' : total ? filtered : empty;
  return <p class="nobody muted" aria-live="polite">{text}</p>;
}

// An option of a listbox cannot contain a button. The star is a shortcut for pointers; the card has the button.
function MarkedRow({ entry }: { entry: Entry }) {
  const viewer = useViewer();
  const { favourites, blocked, alerts } = viewer;
  const { user } = entry.person;
  const starred = !!useStore(favourites)?.includes(user);
  const awaited = user in useStore(alerts);
  const toggle = (event: Event) => {
    event.stopPropagation();
    void viewer.star(user, !starred);
  };
  return (
    <Row entry={entry} blocked={useStore(blocked)?.includes(user)}>
      <span class="marks">
        {awaited && <span role="img" aria-label={t('waiting')} title={t('waiting')}><Icon name="bell" /></span>}
        <span class={starred ? 'star starred' : 'star'} role="img" aria-label={t('favourite')} aria-hidden={!starred} title={t('favourite')} onClick={toggle}><Icon name="star" /></span>
      </span>
    </Row>
  );
}
