// The user's plans, leave, working hours and privacy, and the times of somebody's status. This is an entry point of its own, so
// that apps that only show presence do not load it.

import { Api, type ApiOptions } from './index.js';
import { Raw } from './raw.js';

/** A status, a note, or both, for a period. Times are RFC 3339. */
export interface Plan {
  /** Chosen by the app: 1 to 40 characters of a-z, 0-9 and `-`, such as `crypto.randomUUID()`. */
  id: string;
  start: string;
  end: string;
  availability?: 'Available' | 'Busy' | 'DoNotDisturb' | 'BeRightBack' | 'Away' | 'Offline';
  /** Viewers get the end of the status as `freeAt`, and so learn that it was chosen. */
  showEnd?: boolean;
  /** The status is shown even if no device is connected. */
  withoutDevice?: boolean;
  note?: string;
}

/** A period that was published with the source `leave`. */
export interface StoredLeave {
  key: string;
  start: string;
  end: string;
  /** Set for leave in whole days. */
  firstDay?: string;
  lastDay?: string;
  note?: string;
}

export type Day = 'monday' | 'tuesday' | 'wednesday' | 'thursday' | 'friday' | 'saturday' | 'sunday';

export interface WorkingHours {
  /** An IANA name such as `Europe/Berlin`. It is needed if there are periods. */
  timeZone?: string;
  /** Times such as `09:00`. An end before the start is on the next day. `location` is the usual work location. */
  periods: { days: Day[]; start: string; end: string; location?: 'office' | 'remote' }[];
  /** Outside the hours, viewers get the next start of work as `backAt`. */
  showReturn?: boolean;
}

export interface Privacy {
  /** Whether others can see when the user was last active, and since when the status holds. */
  lastSeen: boolean;
  /** The user has agreed to be shown. */
  agreed?: boolean;
  /** The tenant shows only users who have agreed. */
  optIn?: boolean;
  /** In the tenant, a user who appears offline or has not agreed sees nobody else. */
  mutualHiding?: boolean;
  /** Mutual hiding applies to the user now. */
  seesNobody?: boolean;
}

/** A time is undefined if it is unknown or hidden from the viewer. */
export interface Times {
  since?: string;
  freeAt?: string;
  /** When the manual work location ends. Only the user gets it. */
  locationUntil?: string;
  /** That of working hours with `showReturn`. */
  timeZone?: string;
}

export class Schedule extends Raw {
  #api: Api;

  /** Takes the options of an `Api`, or an existing one such as `client.api`. */
  constructor(api: Api | ApiOptions) {
    super();
    this.#api = 'server' in api ? new Api(api) : api;
  }

  /** Returns the plans that have not ended, ordered by their start. */
  async plans(): Promise<Plan[]> {
    return (await this.#api.call<{ plans: Plan[] }>('GET', '/v1/me/plans')).plans;
  }

  /** Stores a plan, or replaces the one with the same id. */
  plan(plan: Plan): Promise<Plan> {
    return this.#api.call('PUT', planPath(plan.id), plan);
  }

  async cancel(id: string): Promise<void> {
    await this.#api.call('DELETE', planPath(id));
  }

  /** Returns the leave that has not ended, ordered by its start. */
  async leave(): Promise<StoredLeave[]> {
    return (await this.#api.call<{ leave: StoredLeave[] }>('GET', '/v1/me/leave')).leave;
  }

  workingHours(): Promise<WorkingHours> {
    return this.#api.call('GET', '/v1/me/working-hours');
  }

  /** Replaces the working hours. Without periods it removes them. */
  setWorkingHours(hours: WorkingHours): Promise<WorkingHours> {
    return this.#api.call('PUT', '/v1/me/working-hours', hours);
  }

  privacy(): Promise<Privacy> {
    return this.#api.call('GET', '/v1/me/settings');
  }

  /** Changes the given settings, and returns all. */
  async setPrivacy({ agreed, lastSeen }: { agreed?: boolean; lastSeen?: boolean }): Promise<Privacy> {
    // A write supersedes an earlier one with the same target, so each setting is sent by itself.
    let privacy: Privacy | undefined;
    if (agreed !== undefined) privacy = await this.#api.call('PUT', '/v1/me/settings', { agreed }, 'agreed');
    if (lastSeen !== undefined) privacy = await this.#api.call('PUT', '/v1/me/settings', { lastSeen });
    return privacy ?? this.privacy();
  }

  /** Returns since when a user's status holds, and when the user will be free. Watches do not carry these times. */
  async times(user: string): Promise<Times> {
    const { items } = await this.#api.call<{ items: Times[] }>('GET', `/v1/presence?${new URLSearchParams({ times: 'true', user })}`);
    const { since, freeAt, locationUntil, timeZone } = items[0] ?? {};
    return { since, freeAt, ...(locationUntil && { locationUntil }), ...(timeZone && { timeZone }) };
  }
}

const planPath = (id: string): string => `/v1/me/plans/${encodeURIComponent(id)}`;
