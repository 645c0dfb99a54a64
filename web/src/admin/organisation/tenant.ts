// What every section knows about the tenant on display.

export interface Site {
  tenants: { id: string; name?: string }[];
  default?: string;
  url: string;
  pageUrl?: string;
  development: boolean;
}

export interface Stranger {
  user: string;
  name: string;
  mail?: string;
  probably?: string;
  probablyName?: string;
  probablySource?: string;
}

export interface Directory {
  tenant: string;
  userClaim: string;
  /** The field of an entry that holds the value of that claim. */
  signInField: 'mail' | 'userName' | 'externalId';
  enabled: boolean;
  people: number;
  groups: number;
  sources: { source: string; people: number }[];
  unmatched: { total: number; people: Stranger[]; twice?: { count: number; names: string[] } };
}

export interface Company {
  name?: string;
  logo?: string;
  chat?: string;
}

export interface SectionProps {
  tenant: string;
  site: Site;
  directory: Directory;
  company: Company;
  /** Reads these values again. */
  refresh: () => void;
}

/** Reports whether a file, SCIM or LDAP has provided people. */
export const hasList = ({ sources }: Directory): boolean =>
  sources.some(({ source, people }) => source !== 'claims' && people > 0);

export const isMailClaim = (claim: string): boolean => claim === 'email' || claim === 'mail';

/** Says in everyday words what a user claim holds. */
export function claimWords(claim: string): string {
  if (isMailClaim(claim)) return 'mail address';
  if (/name$|^upn$/.test(claim)) return 'user name';
  return claim === 'oid' ? 'object id' : `id (“${claim}”)`;
}
