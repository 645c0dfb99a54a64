// The part of the form in which a person leaves and joins teams.

import { useId } from 'preact/hooks';
import { Field, Tick } from '../organisation/controls.js';
import { ownerOf, type Team } from './entries.js';

/** Splits typed names at commas and semicolons, except within the name of an existing team. */
export function splitTeams(text: string, teams: Team[]): string[] {
  const spellings = new Map(teams.map(({ name }) => [name.toLowerCase(), name]));
  const pieces = text.split(/(?<=[,;])/);
  const nameIn = (from: number, to: number) => pieces.slice(from, to).join('').replace(/[,;]$/, '').trim();
  const longest = Math.max(1, ...teams.map(({ name }) => name.split(/[,;]/).length));
  const names = new Set<string>();
  let from = 0;
  while (from < pieces.length) {
    let to = Math.min(pieces.length, from + longest);
    while (to > from + 1 && !spellings.has(nameIn(from, to).toLowerCase())) to--;
    const name = nameIn(from, to);
    if (name) names.add(spellings.get(name.toLowerCase()) ?? name);
    from = to;
  }
  return [...names];
}

interface Props {
  /** All teams of the organisation. */
  teams: Team[];
  current: string[];
  leaving: string[];
  typed: string;
  problem?: string;
  onLeaving: (names: string[]) => void;
  onTyped: (text: string) => void;
}

export function TeamsField({ teams, current, leaving, typed, problem, onLeaving, onTyped }: Props) {
  const list = useId();
  const known = new Set(teams.map(({ name }) => name));
  const joining = splitTeams(typed, teams).map((name) => (known.has(name) ? `“${name}”` : `“${name}” (a new team)`));
  const tick = (name: string, stays: boolean) =>
    onLeaving(stays ? leaving.filter((other) => other !== name) : [...leaving, name]);
  return (
    <div class="stack">
      {current.length > 0 && (
        <fieldset class="field">
          <legend class="label">In these teams</legend>
          {current.map((name) => (
            <Tick key={name} checked={!leaving.includes(name)} onChange={(stays) => tick(name, stays)}>
              <bdi>{name}</bdi>
            </Tick>
          ))}
        </fieldset>
      )}
      <Field
        label={current.length ? 'Further teams' : 'Teams'}
        hint={joining.length ? `They join ${joining.join(', ')}.` : 'Separate teams with commas.'}
        problem={problem}
      >
        <input
          name="addGroups"
          list={list}
          autocomplete="off"
          aria-invalid={!!problem}
          value={typed}
          onInput={(event) => onTyped(event.currentTarget.value)}
        />
      </Field>
      <datalist id={list}>{teams.map((team) => !ownerOf(team) && <option key={team.id} value={team.name} />)}</datalist>
    </div>
  );
}
