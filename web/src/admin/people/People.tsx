// The list of people, and the way to one person and to the diagnosis of their presence.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useStore } from '../../store.js';
import { Initials } from '../../ui/Avatar.js';
import { hasRole, request, useAnswer } from '../api.js';
import { count } from '../format.js';
import type { Directory, Site } from '../organisation/tenant.js';
import { Answered } from '../parts.js';
import { linkToEntry, linkToPerson, place } from '../place.js';
import type { Entry } from './entries.js';
import { EditButton } from './Form.js';
import { Lookup } from './Lookup.js';
import { ROWS } from './names.js';
import { Person, Standing } from './Person.js';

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
  // A search starts on Enter and not while typing, because each one is a line in the audit log.
  const [shown, show] = useState({ text: '', cursors: [] as string[] });
  const { text, cursors } = shown;
  const answer = useAnswer(
    () => request<Page>('GET', 'directory/list', { tenant, text, cursor: cursors.at(-1), limit: ROWS }),
    [shown],
  );
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => field.current!.focus(), []);
  const search = (event: Event) => {
    event.preventDefault();
    show({ text: field.current!.value.trim(), cursors: [] });
  };
  const { total = 0, people = [], next } = answer.value ?? {};
  const first = cursors.length * ROWS;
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
        {hasRole('full') && (
          <EditButton directory={directory} onEnd={(name) => show(name ? { text: name, cursors: [] } : { ...shown })} />
        )}
      </div>
      <form class="line" role="search" onSubmit={search}>
        <input
          key={text}
          ref={field}
          class="grow"
          type="search"
          aria-label="Name or mail address"
          placeholder="Name or mail address"
          defaultValue={text}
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
            </p>
          )}
        </Answered>
      </div>
      <ul class="roll" aria-label="People">
        {people.map((entry) => (
          <Row key={entry.user} entry={entry} />
        ))}
      </ul>
      <div class="line wrap">
        {cursors.length > 0 && <button onClick={() => show({ text, cursors: cursors.slice(0, -1) })}>Previous</button>}
        {next && <button onClick={() => show({ text, cursors: [...cursors, next] })}>Next</button>}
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
      <a href={linkToEntry(entry.user)}>
        <span class="face">
          <Initials name={entry.name} />
        </span>
        <span>
          <bdi class="label">{entry.name}</bdi>
          <span class="muted small">{entry.mail}</span>
        </span>
        <bdi class="muted">{[entry.title, entry.department].filter(Boolean).join(' · ')}</bdi>
        <Standing entry={entry} />
      </a>
    </li>
  );
}
