// Reads the people and groups of the token's tenant. This is an entry point of its own, so that apps without a directory
// do not load it.

import { Api, type ApiOptions, PresenceError } from './index.js';
import type { Person } from './person.js';
import { encodePhoto } from './portrait.js';
import { Raw } from './raw.js';

export type { Person };

const LOOKUP = 100; // users in one URL

export interface Group {
  id: string;
  name: string;
  description?: string;
  mail?: string;
  /** The number of active members. */
  members: number;
}

export interface Me {
  user: string;
  tenant: string;
  userName?: string;
  /** Whether the tenant's directory is on. */
  directory: boolean;
  /** Whether the user has an entry. Otherwise `person` has the claims of the token. */
  listed: boolean;
  person: Person;
  groups: Group[];
}

/** The fields that people can set for themselves. Colleagues see a value that the directory's source provides, if there is one. */
export type Profile = Record<'own' | 'provided', Pick<Person, 'phone' | 'timeZone' | 'photo'>>;

/** A part of a list that is sorted by name. */
export interface Page<T> {
  items: T[];
  /** The number of matches on all pages. */
  total: number;
  /** The `cursor` of the next page. Undefined on the last page. */
  next?: string;
}

export interface Search {
  /** Each word must begin a word of the name, the mail address, or a person's title, department or office. */
  q?: string;
  cursor?: string;
  /** The size of the page: 50 by default, 500 at most. */
  limit?: number;
  signal?: AbortSignal;
}

/** While the directory is off, `me` works and nobody is found: lists fail with the code `not_found`. */
export class Directory extends Raw {
  #api: Api;
  #encoding: Promise<unknown> = Promise.resolve(); // keeps a large photo from being sent after a later one

  /** Takes the options of an `Api`, or an existing one such as `client.api`. */
  constructor(api: Api | ApiOptions) {
    super();
    this.#api = 'server' in api ? new Api(api) : api;
  }

  me(): Promise<Me> {
    return this.#json('/v1/me');
  }

  profile(): Promise<Profile> {
    return this.#json('/v1/me/profile');
  }

  /** Sets the user's phone number. The empty string removes it. */
  setPhone(phone: string): Promise<Profile> {
    return this.#set('phone', phone);
  }

  /** Sets the user's time zone, such as `Asia/Tokyo`. The empty string removes it. */
  setTimeZone(zone: string): Promise<Profile> {
    return this.#set('timeZone', zone);
  }

  /**
   * Sets the user's photo, or removes it. A browser takes any image, and sends only a small square from its middle. Elsewhere
   * it must be a JPEG or PNG file of at most 256 KiB and 512 pixels on each side.
   */
  async setPhoto(photo: Blob | undefined): Promise<Profile> {
    const encoded = this.#encoding.then(() => (photo ? encodePhoto(photo) : ''));
    this.#encoding = encoded.catch(() => {});
    return this.#set('photo', await encoded);
  }

  /** Searches all people, or the members of the group with the id `group`. */
  people({ signal, ...search }: Search & { group?: string } = {}): Promise<Page<Person>> {
    return this.#json(`/v1/people?${query(search)}`, signal);
  }

  /** Returns the people with these ids or mail addresses, in order and without the unknown ones. */
  async lookUp(users: readonly string[]): Promise<Person[]> {
    const found: Person[] = [];
    for (let i = 0; i < users.length; i += LOOKUP) {
      const some = new URLSearchParams(users.slice(i, i + LOOKUP).map((user) => ['user', user]));
      found.push(...(await this.#json<Page<Person>>(`/v1/people?${some}`)).items);
    }
    return found;
  }

  /** Returns the person with this id or mail address, or undefined. */
  person(user: string): Promise<(Person & { groups: Group[] }) | undefined> {
    return orUndefined(this.#json(`/v1/people/${encodeURIComponent(user)}`));
  }

  /** Returns a person's photo, or undefined. Browsers keep it in their cache, unless `cache` forbids that. */
  async photo({ user, photo }: Pick<Person, 'user' | 'photo'>, { cache }: { cache?: 'no-store' } = {}): Promise<Blob | undefined> {
    if (!photo) return undefined;
    return (await orUndefined(this.#api.get(`/v1/people/${encodeURIComponent(user)}/photo?${query({ v: photo })}`, undefined, cache)))?.blob();
  }

  groups({ signal, ...search }: Search = {}): Promise<Page<Group>> {
    return this.#json(`/v1/groups?${query(search)}`, signal);
  }

  /** Returns the group with this id, or undefined. */
  group(id: string): Promise<Group | undefined> {
    return orUndefined(this.#json(`/v1/groups/${encodeURIComponent(id)}`));
  }

  #set(field: string, value: string): Promise<Profile> {
    return this.#api.call('PUT', '/v1/me/profile', { [field]: value }, `profile ${field}`);
  }

  async #json<T>(path: string, signal?: AbortSignal): Promise<T> {
    try {
      return (await (await this.#api.get(path, signal)).json()) as T;
    } catch (err) {
      if (signal?.aborted) throw signal.reason ?? err; // React Native has neither `reason` nor `throwIfAborted`
      throw err instanceof PresenceError ? err : new PresenceError({ code: 'no_answer', message: `GET ${path} did not answer with JSON` });
    }
  }
}

function query(values: Record<string, string | number | undefined>): URLSearchParams {
  return new URLSearchParams(Object.entries(values).flatMap(([name, value]) => (value ? [[name, String(value)]] : [])));
}

function orUndefined<T>(answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((err: PresenceError) => (err.code === 'not_found' ? undefined : Promise.reject(err)));
}
