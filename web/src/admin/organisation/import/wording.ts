// The names of the import's controls. The node's messages name the command's flags instead.

/** The fields that a column can fill. */
export const fieldLabels: Record<string, string> = {
  displayName: 'Full name',
  givenName: 'First name',
  familyName: 'Last name',
  mail: 'Mail address',
  title: 'Job title',
  department: 'Department',
  phone: 'Phone',
  office: 'Office',
  mobile: 'Mobile, if Phone is empty',
  timeZone: 'Time zone',
  userName: 'User name',
  id: 'Id or employee number',
  addresses: 'Other mail addresses',
  active: 'Account is active',
  inactive: 'Account is blocked',
  employment: 'Employment status',
  expires: 'Leaving date',
  hired: 'Hire date',
  rehired: 'Rehire date',
  groups: 'Column with the teams',
};

export const flagLabels = {
  'user-column': 'Sign-in column',
  column: 'Check the columns',
  encoding: 'Character set',
  groups: 'Make teams from',
  'skip-unnamed': 'Skip rows whose sign-in column is empty',
  skip: 'Leave out rows, such as guests and meeting rooms',
  'remove-missing': 'Remove and sign out',
  'confirm-removals': 'Import all the same',
};

const controls: Record<string, string> = flagLabels;

/** Replaces each flag in a message by the name of its control. Quoted values from the file stay as they are. */
export function withoutFlags(message: string): string {
  if (/^no column is known .* --user-column/.test(message)) return `Choose the “${flagLabels['user-column']}” below.`;
  return message.replace(
    /"(?:\\.|[^"\\])*"|--column (\w+)(?:=(?:HEADER)?)?|--([a-z-]+)(?: HEADER)?/g,
    (text, field?: string, flag?: string) => {
      const label = field ? fieldLabels[field] : flag && controls[flag];
      return label ? `“${label}”` : text;
    },
  );
}
