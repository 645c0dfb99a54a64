// The people who have signed in but match no listed entry. Two entries of one person are not merged here, because the next
// import or sync would bring the wrong id back, and nothing would report it then.

import { Copyable } from '../../ui/Controls.js';
import { ConfirmButton } from '../actions.js';
import { hasRole, request } from '../api.js';
import { count, shortID } from '../format.js';
import { Panel } from '../parts.js';
import { setActive } from '../people/entries.js';
import { linkToPerson, linkToSection } from '../place.js';
import { Section } from './controls.js';
import { DirectoryOff } from './DirectoryOff.js';
import { claimWords, hasList, isMailClaim, type SectionProps, type Stranger } from './tenant.js';

type RowProps = SectionProps & { person: Stranger };

export function Unmatched(props: SectionProps) {
  const { directory } = props;
  if (!directory.enabled) return <DirectoryOff {...props} />;
  const { total, people } = directory.unmatched;
  const doubled = people.filter(({ probably }) => probably);
  const absent = people.filter(({ probably }) => !probably);
  return (
    <>
      <Section title="Signed in, but not on the list">
        <p class="muted">
          Rollcall finds a person on your list by the {claimWords(directory.userClaim)} of their sign-in. Whoever is not
          found can use the page, but has no team, and is not signed out when your list says that they have left.
        </p>
        {!hasList(directory) ? (
          <p>No list has been imported yet.</p>
        ) : (
          total === 0 && <p class="news">Everybody who has signed in is on your list.</p>
        )}
        {total > people.length && (
          <p>
            These are the first {people.length} of {count(total)}.
          </p>
        )}
      </Section>
      {doubled.length > 0 && (
        <Panel title="Probably shown twice">
          <p class="muted">
            If this affects everybody, the list was read with the wrong sign-in column or attribute. Otherwise check
            that it is the same person, and correct their entry.
          </p>
          {hasRole('full') && doubled.some(({ probablySource }) => probablySource === 'csv') && (
            <div>
              <a class="button" href={linkToSection('import')}>
                Import the file again
              </a>
            </div>
          )}
          <ul class="records">
            {doubled.map((person) => (
              <Doubled key={person.user} person={person} {...props} />
            ))}
          </ul>
        </Panel>
      )}
      {absent.length > 0 && (
        <Panel title="No similar entry">
          <p class="muted">These may be new colleagues or guests.</p>
          <ul class="records">
            {absent.map((person) => (
              <Absent key={person.user} person={person} {...props} />
            ))}
          </ul>
        </Panel>
      )}
    </>
  );
}

function Who({ tenant, person }: RowProps) {
  return (
    <p>
      <a class="label" href={linkToPerson(`${tenant}/${person.user}`)}>
        <bdi>{person.name}</bdi>
      </a>{' '}
      <span class="muted">{person.mail}</span>
    </p>
  );
}

function Doubled(props: RowProps) {
  const { tenant, directory, person, refresh } = props;
  const inFile = person.probablySource === 'csv';
  const mail = isMailClaim(directory.userClaim) ? person.mail : undefined;
  const remove = () => request('DELETE', 'directory/people', { tenant, user: person.probably });
  return (
    <li>
      <div class="grow">
        <Who {...props} />
        <p>
          Resembles{' '}
          <a href={linkToPerson(`${tenant}/${person.probably}`)}>
            <bdi>{person.probablyName}</bdi>
          </a>{' '}
          on your list.{' '}
          {inFile
            ? 'Put this into the sign-in column of their row, and import the file again:'
            : `Give that entry the ${claimWords(directory.userClaim)} of this sign-in, ${person.probablySource === 'ldap' ? 'in LDAP' : 'at your provider'}.`}
        </p>
        {inFile && <Copyable label={`Sign-in of ${person.name}`} text={mail ?? shortID(`${tenant}/${person.user}`)} />}
        {hasRole('full') && (
          <div class="line wrap">
            {inFile && (
              <ConfirmButton
                label="Remove the listed entry"
                title={`Remove the listed entry of ${person.probablyName}?`}
                verb="Remove"
                act={remove}
                onEnd={refresh}
              >
                <p>
                  The entry from the sign-in stays. The listed one comes back with the next import, unless you correct
                  the file.
                </p>
              </ConfirmButton>
            )}
            <Decision {...props} />
          </div>
        )}
      </div>
    </li>
  );
}

function Absent(props: RowProps) {
  return (
    <li>
      <div class="grow">
        <Who {...props} />
      </div>
      {hasRole('full') && <Decision {...props} />}
    </li>
  );
}

function Decision({ tenant, person, refresh }: RowProps) {
  const list = (active: boolean) => setActive(`${tenant}/${person.user}`, active);
  return (
    <>
      <ConfirmButton
        harmless
        label="Add to the list"
        title={`Add ${person.name} to the list?`}
        verb="Add"
        act={() => list(true)}
        onEnd={refresh}
      >
        {person.probably && <p class="stale">Do this only if these are two different people.</p>}
        <p>
          They keep the details from their sign-in. Add them to your own file too, or the next import reports them as
          missing.
        </p>
      </ConfirmButton>
      <ConfirmButton
        label="Deactivate"
        title={`Deactivate ${person.name}?`}
        verb="Deactivate"
        act={() => list(false)}
        onEnd={refresh}
      >
        <p>They are signed out, cannot sign in again, and are no longer shown. To undo it, find them under People.</p>
      </ConfirmButton>
    </>
  );
}
