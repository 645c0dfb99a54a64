// What the pages of the comparison have in common: the contacts, the server, and a plain list with a row for each contact.
import { samples } from '../samples';

const query = new URLSearchParams(location.search);
export const server = query.get('server')!;
export const contacts = samples(Number(query.get('contacts')));

export async function token(): Promise<string> {
  return (await (await fetch(`${server}/dev/token?user=alice`)).json()).access_token;
}

/** Adds a row, and returns how to show a state in it. */
export function addRow(name: string): (presence: { availability: string }) => void {
  const state = document.createElement('b');
  const row = document.body.appendChild(document.createElement('p'));
  row.style.cssText = 'height: 3em; content-visibility: auto'; // else layout hides what the clients cost
  row.append(`${name} `, state);
  return ({ availability }) => (state.textContent = state.className = availability);
}
