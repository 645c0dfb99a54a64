// The demo directory, and sample contacts for trying out a long list. No DOM.

import type { Person } from '@rollcall/sdk/elements';

/** An entry of people.json. */
export interface Entry {
  /** The name under which the development issuer gives a token; sample contacts have none. */
  login?: string;
  id: string;
  tenant: string;
  name: string;
  title: string;
}

export type Contact = Person & Pick<Entry, 'login'>;

/** The number of distinct users that a node lets one user look up per hour. */
export const MOST_CONTACTS = 5000;

const given = 'Ada Bruno Chloé Diego Erin Farah Grace Hugo Ines José Kai Lena Mateo Nora Omar Priya Quinn Rosa Sam Tomás Uma Victor Wen'.split(' ');
const family = 'Fisher Gardner Hunter Joiner Keeler Mason Miller Naylor Porter Potter Reeve Sawyer Shepherd Smith Tanner Taylor Turner Weaver Wright'.split(' ');
const teams = ['Engineering', 'Sales', 'Support', 'Finance', 'Design', 'Operations', 'Legal'];

/**
 * Returns deterministic sample contacts. The name lists have prime lengths, so each pair of names occurs once per
 * round.
 */
export function samples(count: number, tenant: string): Entry[] {
  return Array.from({ length: count }, (_, i) => {
    const round = Math.floor(i / (given.length * family.length));
    const middle = round ? ` ${String.fromCharCode(64 + round)}.` : '';
    return {
      id: `5a3b1e00-6c1f-4f0e-a9be-${String(i + 1).padStart(12, '0')}`,
      tenant,
      name: `${given[i % given.length]}${middle} ${family[i % family.length]}`,
      title: teams[i % teams.length]!,
    };
  });
}

/**
 * Returns a contact with the id that the viewer sees: the MRI, prefixed with the tenant if that differs from the
 * viewer's.
 */
export function contactOf({ login, id, tenant, name, title }: Entry, viewer: Entry): Contact {
  const contact = { login, name, detail: title, user: `8:orgid:${id}` };
  return tenant === viewer.tenant ? contact : { ...contact, user: `${tenant}/${contact.user}`, tag: 'external' };
}
