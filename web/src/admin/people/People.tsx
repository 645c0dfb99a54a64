// The list of people, and the way to one person and to the diagnosis of their presence.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useStore } from '../../store.js';
import { Initials } from '../../ui/Avatar.js';
import { hasRole, request, useAnswer } from '../api.js';
import { count } from '../format.js';
import type { Directory, Site } from '../organisation/tenant.js';
import { Answered } from '../parts.js';
import { lastList, linkToEntry, linkToPeople, linkToPerson, place } from '../place.js';
import { nameOf, type Entry } from './entries.js';
import { EditButton } from './Form.js';
import { Lookup } from './Lookup.js';
import { ROWS } from './names.js';
import { Person, Standing } from './Person.js';
import { RenameTeam } from './RenameTeam.js';

export function People() {
  const { user, section, tenant } = useStore(place);
  if (section === 'entry' && user) return <Person key={user} user={user} />;
  return user || section ? <Lookup /> : <TenantsPeople key={tenant} named={tenant} />;
}

async function readDirectory(named?: string): Promise<{ site: Site; directory?: Directory }> {
  const site = await request<Site>('GET', 'tenants');
  const tenant = named ?? site.default ?? site.tenants[0]?.id;
  return { site, directory: tenant ? await request<Directory>('GET', 'directory', { tenant }) : undefined };
}

function TenantsPeople({ named }: { named?: string }) {
  return (
    <Answered answer={useAnswer(() => readDirectory(named), [])}>
      {({ site, directory }) => (directory?.enabled ? <List site={site} directory={directory} /> : <Lookup />)}
    </Answered>
  );
}

interface Page {
  total: number;
  people: Entry[];
  next?: string;
}

function List({ site, directory }: { site: Site; directory: Directory }) {
  const { tenant } = directory;
  const { text = '', page: pageText } = useStore(place);
  const page = Math.max(1, parseInt(pageText ?? '') || 1);
  const [round, setRound] = useState(0);
  const answer = useAnswer(
    async () => ({ ...(await request<Page>('GET', 'directory/list', { tenant, text, page, limit: ROWS })), page }),
    [text, page, round],
  );
  const show = (text: string, page?: number) => {
    location.hash = linkToPeople(tenant, text, page);
    if (text === (place.value.text ?? '') && !page) setRound((n) => n + 1);
  };
  // A search starts on Enter and not while typing, because each one is a line in the audit log.
  const field = useRef<HTMLInputElement>(null);
  const search = (event: Event) => {
    event.preventDefault();
    show(field.current!.value.trim());
  };
  const { total = 0, people = [], next, page: shownPage = page } = answer.value ?? {};
  const first = (shownPage - 1) * ROWS;
  const list = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    field.current!.value = text;
    field.current!.focus();
    scrollTo(0, 0);
    lastList.link = linkToPeople(tenant, text, page);
  }, [tenant, text, page]);
  const opened = answer.value?.people.findIndex(({ user }) => user === lastList.opened);
  useLayoutEffect(() => {
    if (opened === undefined) return;
    list.current!.querySelectorAll('a')[opened]?.focus();
    lastList.opened = undefined;
  }, [opened]);
  const lastPage =
    !answer.waiting && total > 0 && !people.length && linkToPeople(tenant, text, Math.ceil(total / ROWS));
  useLayoutEffect(() => {
    if (lastPage) location.replace(lastPage); // the list has shrunk
  }, [lastPage]);
  return (
    <div class="card panel">
      <div class="line wrap">
        <h1 class="grow">People</h1>
        {site.tenants.length > 1 && (
          <select
            aria-label="Organisation"
            value={tenant}
            onChange={(event) => (location.hash = `people?tenant=${event.currentTarget.value}`)}
          >
            {site.tenants.map(({ id, name }) => (
              <option value={id}>{name ?? id}</option>
            ))}
          </select>
        )}
        {hasRole('full') && directory.groups > 0 && <RenameTeam tenant={tenant} onEnd={() => setRound(round + 1)} />}
        {hasRole('full') && (
          <EditButton
            label="Add a person"
            directory={directory}
            onEnd={(saved) => (saved ? show(saved.mail ?? saved.name) : setRound(round + 1))}
          />
        )}
      </div>
      <form class="line" role="search" onSubmit={search}>
        <input
          ref={field}
          class="grow"
          type="search"
          aria-label="Name or mail address"
          placeholder="Name or mail address"
          spellcheck={false}
        />
        <button>Search</button>
      </form>
      <div aria-live="polite">
        <Answered answer={answer}>
          {() => (
            <p class="muted small">
              {total > people.length
                ? `${count(first + 1)} to ${count(first + people.length)} of ${count(total)}`
                : `${total || 'Nobody'} ${text ? 'found' : 'listed'}`}
              {!total &&
                text &&
                '. Somebody who was removed is found only by the exact name or id with which they signed in.'}
            </p>
          )}
        </Answered>
      </div>
      <ul ref={list} class="roll" aria-label="People">
        {people.map((entry) => (
          <Row key={entry.user} entry={entry} />
        ))}
      </ul>
      <div class="line wrap">
        {shownPage > 1 && <button onClick={() => show(text, shownPage - 1)}>Previous</button>}
        {next && <button onClick={() => show(text, shownPage + 1)}>Next</button>}
        <a class="end small" href={linkToPerson()}>
          Find somebody who is not in the directory
        </a>
      </div>
    </div>
  );
}

function Row({ entry }: { entry: Entry }) {
  return (
    <li>
      <a href={linkToEntry(entry.user)} onClick={() => (lastList.opened = entry.user)}>
        <span class="face">
          <Initials name={entry.deleted ? '?' : entry.name} />
        </span>
        <span>
          <bdi class="label">{nameOf(entry)}</bdi>
          <span class="muted small">{entry.mail}</span>
        </span>
        <bdi class="muted">{[entry.title, entry.department].filter(Boolean).join(' · ')}</bdi>
        <Standing entry={entry} />
      </a>
    </li>
  );
}
