// The dialog that gives a whole team another name.

import { ConfirmButton } from '../actions.js';
import { json, request, useAnswer } from '../api.js';
import { Field } from '../organisation/controls.js';
import { Answered } from '../parts.js';
import { ownerOf, readTeams } from './entries.js';

export function RenameTeam({ tenant, onEnd }: { tenant: string; onEnd: () => void }) {
  const rename = (fields: FormData) => {
    const { group, name } = Object.fromEntries(fields) as Record<string, string>;
    return request('PATCH', 'directory/groups', { tenant, group }, json({ name }));
  };
  return (
    <ConfirmButton harmless label="Rename a team" title="Rename a team" verb="Rename" act={rename} onEnd={onEnd}>
      <TeamChoice tenant={tenant} />
      <Field label="New name">
        <input name="name" required autocomplete="off" />
      </Field>
      <p class="muted small">
        Its wall displays go on working, and its members’ department of that name is renamed too. Change the name in
        your file as well, or the next import brings the old one back.
      </p>
    </ConfirmButton>
  );
}

function TeamChoice({ tenant }: { tenant: string }) {
  return (
    <Answered answer={useAnswer(() => readTeams(tenant), [])}>
      {(teams) => (
        <Field
          label="Team"
          hint={teams.some(ownerOf) ? 'Teams from your provider or from LDAP are renamed there.' : ''}
        >
          <select name="group" required>
            {teams.map(
              (team) =>
                !ownerOf(team) && (
                  <option key={team.id} value={team.id}>
                    {team.name}
                  </option>
                ),
            )}
          </select>
        </Field>
      )}
    </Answered>
  );
}
