// The form in which an operator adds or edits a person.

import { allZones, currentName, zoneText } from '../../language/zones.js';
import { ConfirmButton } from '../actions.js';
import { claimWords, type Directory } from '../organisation/tenant.js';
import { columns, importRow, teamsCell, type Entry, type FieldName } from './entries.js';

export const labels: Record<FieldName, string> = {
  name: 'Name',
  mail: 'Mail address',
  userName: 'User name',
  externalId: 'Id at the sign-in provider',
  title: 'Title',
  department: 'Department',
  phone: 'Phone',
  office: 'Office',
  timeZone: 'Time zone',
  expires: 'Leaving date',
  groups: 'Teams',
};

const hints: Partial<Record<FieldName, string>> = {
  expires: 'From the start of this day they cannot sign in.',
  groups: 'Separate teams with semicolons.',
};

const signInFields: Record<string, FieldName> = { 'mail address': 'mail', 'user name': 'userName' };

/** Returns the value that the list has. One that the person has set is not the list's. */
function valueOf(field: FieldName, entry?: Entry): string {
  if (!entry || entry.own?.includes(field)) return '';
  if (field === 'groups') return teamsCell(entry.groups).replace(/;$/, '');
  return field === 'expires' ? (entry.expires ?? '').slice(0, 10) : (entry[field] ?? '');
}

interface Props {
  directory: Directory;
  /** Is missing for a new person. */
  entry?: Entry;
  /** Gets the value by which the saved person is found, or nothing if the operator cancels. */
  onEnd: (saved?: string) => void;
}

export function EditButton({ directory, entry, onEnd }: Props) {
  const signIn = signInFields[claimWords(directory.userClaim)] ?? 'externalId';
  const fields = (Object.keys(columns) as FieldName[]).filter((field) =>
    field === 'externalId' ? field === signIn && !entry : field !== 'userName' || field === signIn,
  );
  const save = async (form: FormData) => {
    const typed = (field: FieldName) => ((form.get(field) as string | null) ?? '').trim();
    const changed = fields.filter((field) => field === signIn || typed(field) !== valueOf(field, entry));
    const cells = Object.fromEntries(changed.map((field) => [columns[field], typed(field)]));
    if (changed.includes('groups') || changed.includes('department'))
      cells.Groups = `${typed('groups') || (entry ? '' : teamsCell([typed('department')]))};`;
    if (changed.includes('expires') && !entry?.own?.includes('timeZone')) cells['Time zone'] = typed('timeZone');
    await importRow(directory.tenant, entry?.user, cells);
    return typed('mail') || typed('name');
  };
  const signInHint = entry
    ? 'They sign in with this. Change it only together with their account.'
    : 'They sign in with this.';
  return (
    <ConfirmButton
      harmless
      label={entry ? 'Edit' : 'Add a person'}
      title={entry ? `Edit ${entry.name}` : 'Add a person'}
      verb="Save"
      act={save}
      onEnd={onEnd}
    >
      <div class="columns">
        {fields.map((field) => (
          <Input
            field={field}
            entry={entry}
            required={field === 'name' || (field === signIn && (!entry || !!valueOf(field, entry)))}
            hint={field === signIn ? signInHint : hints[field]}
          />
        ))}
      </div>
      {entry && <p class="muted small">A later import replaces the fields for which its file has a column.</p>}
    </ConfirmButton>
  );
}

function Input({
  field,
  entry,
  required,
  hint,
}: {
  field: FieldName;
  entry?: Entry;
  required: boolean;
  hint?: string;
}) {
  const value = valueOf(field, entry);
  const own = entry?.own?.includes(field) && `They have set “${entry[field] as string}”. A value here replaces that.`;
  const note = own || hint;
  return (
    <div class="field">
      <label class="field">
        <span class="label">{labels[field]}</span>
        {field === 'timeZone' ? (
          <select name={field}>
            {allZones(value).map((zone) => (
              <option value={zone === currentName(value) ? value : zone} selected={zone === currentName(value)}>
                {zoneText(zone) || 'Not set'}
              </option>
            ))}
            {value && <option value="">Not set</option>}
          </select>
        ) : field === 'expires' ? (
          <input name={field} type="date" defaultValue={value} />
        ) : (
          <input name={field} autocomplete="off" required={required} defaultValue={value} />
        )}
      </label>
      {note && <p class="muted small">{note}</p>}
    </div>
  );
}
