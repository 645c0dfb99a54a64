// The dialogs that create a key for a wall display or for a program.

import { Copyable } from '../../ui/Controls.js';
import { ConfirmButton } from '../actions.js';
import { request, useAnswer } from '../api.js';
import { Answered, Missing, Panel } from '../parts.js';
import { readTeams } from '../people/entries.js';
import type { Gathered } from '../reports.js';
import { Field } from './controls.js';
import { claimWords, isMailClaim, type SectionProps } from './tenant.js';

const scopes = {
  read: 'Read everybody’s status and the directory',
  write: 'Read and set everybody’s status',
  scim: 'Add and remove people (for your provider, by SCIM)',
  connector: 'Run the connectors for calendars and phones',
  sources: 'Report meetings, calls and locations',
  directory: 'Read only the directory',
  changes: 'Follow every change of status, with its time',
  policy: 'Change the privacy rules',
};

/** A key that was just created. The node keeps only a hash of its secret. */
export interface Created extends Gathered {
  key: { id: string; name: string };
  secret: string;
  wallLink?: string;
  scimAddress?: string;
}

type Props = SectionProps & { onEnd: (created?: Created) => void };

export function NewDisplay({ tenant, site, onEnd }: Props) {
  const create = async (fields: FormData): Promise<Created> => {
    const { name, ...options } = Object.fromEntries(fields) as Record<string, string>;
    const created = await request<Created>('POST', 'keys', { tenant, name, scope: 'wall', group: options.team || '*' });
    const query = new URLSearchParams(Object.entries({ key: created.secret, ...options }).filter(([, value]) => value));
    return { ...created, wallLink: `${site.pageUrl}/#board&${query}` };
  };
  return (
    <ConfirmButton
      harmless
      label="Add a wall display"
      title="Add a wall display"
      verb="Create the link"
      act={create}
      onEnd={onEnd}
    >
      <Field label="Name">
        <input name="name" required autocomplete="off" placeholder="Reception" />
      </Field>
      <TeamField tenant={tenant} />
      <Field label="Language">
        <select name="lang">
          <option value="">That of the display’s browser</option>
          <option value="en">English</option>
          <option value="de">German</option>
        </select>
      </Field>
      <label class="choice">
        <input type="checkbox" name="offline" value="hide" />
        Leave out people who are offline
      </label>
    </ConfirmButton>
  );
}

function TeamField({ tenant }: { tenant: string }) {
  const answer = useAnswer(() => readTeams(tenant), []);
  return (
    <Answered answer={answer}>
      {(groups) => (
        <Field label="Who is shown">
          <select name="team">
            <option value="">Everybody</option>
            {groups.map(({ id, name }) => (
              <option key={id} value={id}>
                {name}
              </option>
            ))}
          </select>
        </Field>
      )}
    </Answered>
  );
}

export function NewProgramKey({ tenant, site, onEnd }: Props) {
  const create = async (fields: FormData): Promise<Created> => {
    const { name, expires } = Object.fromEntries(fields) as Record<string, string>;
    const chosen = fields.getAll('scope') as string[];
    if (!chosen.length) throw new Error('Choose what the key may do.');
    const created = await request<Created>('POST', 'keys', { tenant, name, expires, scope: chosen.join() });
    return { ...created, scimAddress: chosen.includes('scim') ? `${site.url}/scim/v2` : undefined };
  };
  return (
    <ConfirmButton
      harmless
      label="Add a key for a program"
      title="Add a key for a program"
      verb="Create the key"
      act={create}
      onEnd={onEnd}
    >
      <Field label="Name">
        <input name="name" required autocomplete="off" placeholder="Time clock" />
      </Field>
      <fieldset class="field">
        <legend class="label">What it may do</legend>
        {Object.entries(scopes).map(([scope, words]) => (
          <label class="choice">
            <input type="checkbox" name="scope" value={scope} />
            {words}
          </label>
        ))}
      </fieldset>
      <Field label="Valid">
        <select name="expires">
          <option value="">Until it is revoked</option>
          <option value="in 30d">For 30 days</option>
          <option value="in 365d">For a year</option>
        </select>
      </Field>
    </ConfirmButton>
  );
}

export function Secret({ created, directory }: SectionProps & { created: Created }) {
  const { key, secret, wallLink, scimAddress } = created;
  return (
    <Panel title={`“${key.name}” is ready`}>
      <p class="news">Copy the {wallLink ? 'link' : 'key'} now. It is shown only this once.</p>
      <Copyable label={wallLink ? 'Link for the display' : 'New key'} text={wallLink ?? secret} />
      {wallLink && (
        <p>
          Make it the start page of the display’s browser, or{' '}
          <a href={wallLink} target="_blank">
            try it here
          </a>
          . Whoever has the link can open the board of any team, so run that browser in kiosk mode.
        </p>
      )}
      {scimAddress && (
        <>
          <p>
            At your provider, enter the key as the token, and this address.{' '}
            {!isMailClaim(directory.userClaim) && (
              <>
                Map <span class="code">externalId</span> to the {claimWords(directory.userClaim)} with which people sign
                in.
              </>
            )}
          </p>
          <Copyable label="SCIM address" text={scimAddress} />
        </>
      )}
      <Missing report={created} consequence="does not have the key yet" />
    </Panel>
  );
}
