// A board for a wall display or a reception desk: tiles that fill the screen, on pages that turn by themselves.

import type { Person } from '@rollcall/sdk/directory';
import { everybody } from '@rollcall/sdk/groups';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { company, Logo, logoHasName, useCompanyReads, useTitle } from '../company.js';
import { useClientState } from '../connection.js';
import { t } from '../language/index.js';
import { longDate, timeOfDay, useNow } from '../language/time.js';
import { Card } from '../people/Card.js';
import { Filters } from '../people/Filters.js';
import { rem, useSize } from '../people/List.js';
import { Nobody } from '../people/People.js';
import { online, useListedRoster, useLongRoster, useSearch, type Filter } from '../people/roster.js';
import { Row } from '../people/Row.js';
import { Search } from '../people/Search.js';
import { useGroupName } from '../people/view.js';
import { fragment, route } from '../route.js';
import { useStore } from '../store.js';
import { Icon } from '../ui/Icon.js';
import { Link, StaleBanner } from '../ui/Link.js';
import { ViewerContext } from '../viewer.js';
import { layOut } from './layout.js';

const TURN_EVERY = 12_000; // ms
const RESET_AFTER = 120_000; // ms after which a visitor's search, filter and card are cleared

const onlineOrOnLeave = { ...online, orOnLeave: true };

/** `onFailed` is called while the watch has ended with an error. */
export function Board({ closable, onFailed }: { closable?: boolean; onFailed?(): void }) {
  const address = useStore(route);
  const [team, withoutOffline] = [address.get('team') || undefined, address.get('offline') === 'hide'];
  const [query, setQuery] = useState('');
  const [filter, setFilter] = useState<Filter>({});
  const [chosen, choose] = useState<Person>();
  const [turned, turnTo] = useState(0);
  const tiles = useRef<HTMLUListElement>(null);
  const [count, setCount] = useState(0); // the people for whom the tiles are laid out
  const { columns, lines, size, font, compact } = layOut(useSize(tiles), count, rem());
  const q = query.trim();
  const found = useListedRoster(useSearch(q, team).people, filter);
  const members = useLongRoster(team ?? everybody, filter, { offset: turned * size, size }, withoutOffline && !filter.place ? onlineOrOnLeave : undefined);
  const roster = q ? found : members;
  const pages = Math.max(1, Math.ceil(roster.matching / size));
  const page = turned < pages ? turned : 0;
  const title = useGroupName(team ?? everybody);
  const { name, logo } = useStore(company);
  const spelled = useStore(logoHasName) && logo;
  const entries = new Map(Array.from({ length: size }, (_, i) => roster.at(page * size + i)).map((entry) => [entry?.person.user, entry]));
  const seesNobody = useContext(ViewerContext)?.privacy.value?.seesNobody;
  const allHidden = roster.count('PresenceUnknown') < roster.total ? 'nobodyOnline' : seesNobody ? 'mutualHiding' : 'nobodyShares';
  const toggleOffline = () => location.replace(fragment({ ...Object.fromEntries(address), offline: withoutOffline ? undefined : 'hide' }));
  useLayoutEffect(() => setCount(Math.max(members.matching, roster.matching)), [members.matching, roster.matching]);
  useEffect(() => turnTo(page), [turned, page]);
  useEffect(() => turnTo(0), [q, filter.state, filter.place, withoutOffline]);
  useEffect(() => void (members.error && onFailed?.()), [members.error]);
  useCompanyReads();
  useTitle(title);
  useEffect(() => {
    const timer = setTimeout(() => (setQuery(''), setFilter({}), choose(undefined)), RESET_AFTER);
    return () => clearTimeout(timer);
  }, [query, filter.state, filter.place, chosen]);
  return (
    <main class="board" data-stale={useClientState().status !== 'connected' || undefined}>
      <div class="head">
        <h1>{logo && <Logo />}<bdi class={spelled && !team ? 'unseen' : undefined}>{name && team ? (spelled ? title : `${title} · ${name}`) : (name ?? title)}</bdi></h1>
        <Filters roster={roster} filter={filter} onChange={setFilter} />
        <Clock />
      </div>
      <StaleBanner />
      <Nobody roster={roster} empty={t('nobody')} filtered={filter.state || filter.place ? undefined : t(allHidden)} />
      <ul class={compact ? 'tiles compact' : 'tiles'} ref={tiles} style={{ '--columns': String(columns), '--lines': String(lines), fontSize: `${font}px` }}>
        {[...entries.values()].map((entry) => entry && (
          <li key={entry.person.user}><button class="row" onClick={() => choose(entry.person)}><Row entry={entry} discreet /></button></li>
        ))}
      </ul>
      <div class="line wrap">
        <Search query={query} onQuery={setQuery} />
        <button aria-pressed={withoutOffline} title={t('hideOfflineHint')} onClick={toggleOffline}>{t('hideOffline')}</button>
        <Link />
        {pages > 1 && <Pages page={page} pages={pages} held={!!q || !!chosen} turnTo={turnTo} />}
        {closable && <a class="button quiet round" href={fragment(team ? { team } : { everybody: '' })} aria-label={t('closeBoard')}><Icon name="close" /></a>}
      </div>
      {chosen && <Card person={chosen} listed discreet onClose={() => choose(undefined)} />}
    </main>
  );
}

function Clock() {
  const now = new Date(useNow(1000));
  return <p class="clock"><span class="muted">{longDate(now)}</span> <time>{timeOfDay(now)}</time></p>;
}

function Pages({ page, pages, held, turnTo }: { page: number; pages: number; held: boolean; turnTo(page: number): void }) {
  const [paused, setPaused] = useState(false);
  const next = () => turnTo((page + 1) % pages);
  useEffect(() => {
    if (paused || held) return;
    const timer = setTimeout(next, TURN_EVERY);
    return () => clearTimeout(timer);
  }, [page, pages, paused, held]);
  return (
    <>
      <p class="muted" id="board-page">{t('pageOf', { page: page + 1, pages })}</p>
      <button class="quiet round" aria-label={t('pausePages')} aria-pressed={paused} onClick={() => setPaused(!paused)}><Icon name="pause" /></button>
      <button class="quiet round" aria-label={t('nextPage')} onClick={next}><Icon name="next" /></button>
    </>
  );
}
