// The search for a person, beside the person who is chosen.

import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useStore } from '../../store.js';
import { Initials } from '../../ui/Avatar.js';
import { useAnswer } from '../api.js';
import { count } from '../format.js';
import { Answered } from '../parts.js';
import { linkToPerson, place } from '../place.js';
import type { Found } from '../reports.js';
import { personName, search, tenantOf } from './names.js';
import { Profile } from './Profile.js';

export function Lookup() {
  const { user } = useStore(place);
  // A search starts on Enter and not while typing, because each one is a line in the audit log.
  const [asked, setAsked] = useState<{ text: string; tenant: string }>();
  const field = useRef<HTMLInputElement>(null);
  const [tenant, setTenant] = useState('');
  useLayoutEffect(() => void (user || field.current!.focus()), [user]);
  const submit = (event: Event) => {
    event.preventDefault();
    const text = field.current!.value.trim();
    setAsked(text ? { text, tenant: tenant.trim() } : undefined);
  };
  return (
    <div class="lookup">
      <div class="card panel">
        <h1>Find a person</h1>
        <form role="search" onSubmit={submit}>
          <div class="line">
            <input
              ref={field}
              class="grow"
              type="search"
              aria-label="Name, mail address or id"
              placeholder="Name, mail or id"
              spellcheck={false}
            />
            <button class="primary">Search</button>
          </div>
          <details class="small">
            <summary>{tenant ? `In the tenant ${tenant}` : 'Name a tenant'}</summary>
            <div class="fields">
              <label>
                Tenant’s name or id
                <input value={tenant} onInput={(event) => setTenant(event.currentTarget.value)} />
              </label>
            </div>
          </details>
        </form>
        {asked && <Results asked={asked} chosen={user} />}
      </div>
      {user ? (
        <Profile key={user} user={user} />
      ) : (
        <p class="muted nobody">
          Find a person to see why they are shown as they are, their devices, and who has received their status.
        </p>
      )}
    </div>
  );
}

function outcome({ total, people, warnings = [] }: Found): string {
  if (!total)
    return `Nobody found. ${warnings.length ? `There is no directory, and ${warnings.join(' ')}.` : 'Somebody who is not in the directory is found only by their exact sign-in name or id.'}`;
  return total > people.length
    ? `The first ${people.length} of ${count(total)}. Type more to narrow the search.`
    : `${total} found`;
}

function Results({ asked, chosen }: { asked: { text: string; tenant: string }; chosen?: string }) {
  const answer = useAnswer(() => search(asked.text, asked.tenant), [asked]);
  const people = answer.value?.people ?? [];
  const severalTenants = new Set(people.map(({ user }) => tenantOf(user))).size > 1;
  const only = !answer.waiting && people.length === 1 ? people[0]!.user : undefined;
  useEffect(() => {
    if (only) location.hash = linkToPerson(only);
  }, [only]);
  return (
    <>
      <div aria-live="polite">
        <Answered answer={answer}>{(found) => <p class="muted small">{outcome(found)}</p>}</Answered>
      </div>
      {people.length > 0 && (
        <ul class="found" aria-label="People found">
          {people.map((person) => (
            <li key={person.user}>
              <a href={linkToPerson(person.user)} aria-current={person.user === chosen ? 'true' : undefined}>
                <span class="face">
                  <Initials name={personName(person)} />
                </span>
                <div class="grow">
                  <bdi class="label">{personName(person)}</bdi>{' '}
                  {person.deactivated && <span class="tag">deactivated</span>}
                  <p class="muted small">{person.name ? (person.mail ?? person.title) : 'Not in the directory'}</p>
                  {severalTenants && <p class="muted small">Tenant {tenantOf(person.user)}</p>}
                </div>
              </a>
            </li>
          ))}
        </ul>
      )}
    </>
  );
}
