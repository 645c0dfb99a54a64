// Finds people, and the directory's names for the user ids in a response.

import { request, useAnswer } from '../api.js';
import { shortID } from '../format.js';
import type { Found, Person } from '../reports.js';

/** The number of rows in a list of users. Their ids must fit into one request for their names. */
export const ROWS = 50;

export const search = (text: string, tenant?: string): Promise<Found> => request('GET', 'directory/search', { text, tenant, limit: ROWS });

export const lookUp = (users: string): Promise<Found> => request('GET', 'directory/search', { users });

export const personName = ({ name, user }: Person): string => name || shortID(user);

export const tenantOf = (user: string): string => user.split('/')[0]!;

/** Returns a function that names one of `users`. If the directory has no name, it uses `fallback`, or else the id. */
export function useNames(users: string[] = []): (user: string, fallback?: string) => string {
  const list = [...new Set(users)].slice(0, ROWS).join();
  const { value } = useAnswer(async () => (list ? lookUp(list) : undefined), [list]);
  return (user, fallback) => value?.people.find((person) => person.user === user)?.name || fallback || shortID(user);
}
