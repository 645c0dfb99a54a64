// The steps from an empty directory to the first colleagues, and what needs attention afterwards.

import { Copyable } from '../../ui/Controls.js';
import { hasRole, useAnswer } from '../api.js';
import { counted, people } from '../format.js';
import { linkToSection } from '../place.js';
import { readConnectors } from './Connectors.js';
import { Section } from './controls.js';
import { DirectoryOff } from './DirectoryOff.js';
import { hasList, type SectionProps } from './tenant.js';

export function Overview(props: SectionProps) {
  const { tenant, directory, company } = props;
  const broken =
    useAnswer(() => readConnectors(tenant), []).value?.connectors.filter(({ state }) => state !== 'ok') ?? [];
  if (!directory.enabled) return <DirectoryOff {...props} />;
  return (
    <Section title={company.name ?? 'Welcome to Rollcall'}>
      <p class="muted">
        The directory has {people(directory.people)} and {counted(directory.groups, 'team')}.
      </p>
      {directory.unmatched.total > 0 && (
        <p class="stale">
          Signed in, but not on your list: <a href={linkToSection('unmatched')}>{people(directory.unmatched.total)}</a>
        </p>
      )}
      {directory.unmatched.twice && (
        <p class="stale">
          Listed twice, by a file and by your provider or LDAP: {directory.unmatched.twice.names.join('; ')}. Only one
          of the entries is the one with which they sign in.
        </p>
      )}
      {broken.length > 0 && (
        <p class="stale">
          Calendars or phones are not being read:{' '}
          <a href={linkToSection('connectors')}>{broken.map(({ name }) => name).join(', ')}</a>
        </p>
      )}
      {hasRole('full') ? (
        <Steps {...props} />
      ) : (
        <div>
          <a class="button primary" href="#people">
            Find a person
          </a>
        </div>
      )}
    </Section>
  );
}

function Steps({ site, directory, company }: SectionProps) {
  const steps = [
    {
      title: 'Add your people',
      text: 'Import a list from your user directory or a spreadsheet, so that everybody is there on the first day.',
      section: 'import',
      verb: 'Import a list',
      done: hasList(directory),
    },
    {
      title: 'Add your name and logo',
      text: 'Colleagues see them on the page and on wall displays.',
      section: 'appearance',
      verb: 'Set name and logo',
      done: !!(company.name ?? company.logo),
    },
    {
      title: 'Decide what colleagues see',
      text: 'For example, whether people must agree before their status is shown.',
      section: 'privacy',
      verb: 'Review privacy',
    },
  ];
  const next = steps.find(({ done }) => done === false);
  return (
    <ol class="records">
      {steps.map((step, i) => (
        <li>
          <span class="step" aria-hidden="true">
            {step.done ? '✓' : i + 1}
          </span>
          <div class="grow">
            <h2>
              {step.title} {step.done && <span class="tag">done</span>}
            </h2>
            <p class="muted">{step.text}</p>
          </div>
          <a class={step === next ? 'button primary' : 'button'} href={linkToSection(step.section)}>
            {step.verb}
          </a>
        </li>
      ))}
      <li>
        <span class="step" aria-hidden="true">
          {steps.length + 1}
        </span>
        <div class="grow">
          <h2>Invite your colleagues</h2>
          <p class="muted">
            {site.pageUrl
              ? 'Send them this address. They sign in with their usual account.'
              : 'This node does not serve the page for colleagues. “rollcall setup” turns it on.'}
          </p>
          {site.pageUrl && <Copyable label="Address for colleagues" text={`${site.pageUrl}/`} />}
        </div>
      </li>
      <li>
        <span class="step" aria-hidden="true">
          {steps.length + 2}
        </span>
        <div class="grow">
          <h2>Turn on backups</h2>
          <p class="muted">
            On the server, <span class="code">systemctl enable --now rollcall-backup.timer</span> makes them regularly.
            docs/backup.md says how to keep them elsewhere.
          </p>
        </div>
      </li>
    </ol>
  );
}
