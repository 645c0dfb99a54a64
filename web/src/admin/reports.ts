// The parts of the admin API's responses that the page reads. /v1/openapi.json describes them in full.

import type { Activity, Availability } from '@rollcall/sdk';

export type Role = 'read' | 'helpdesk' | 'full';

export interface Operator {
  name: string;
  role: Role;
}

export interface Health {
  verdict: 'well' | 'degraded' | 'down';
  reasons: { check: string; level: 'note' | 'degraded' | 'down'; text: string; advice: string }[];
  time: string;
  cluster?: string;
  self: string;
  copies: number;
  lastBackup?: string;
  nodes: Member[];
  revision?: string;
}

export interface Member {
  id: string;
  name: string;
  version: string;
  state: 'alive' | 'suspect' | 'dead' | 'left';
  since: string;
  started: string;
  silent?: string;
  safeToDrain: boolean;
  drainRisks: string[];
  figures?: Figures;
}

export interface Figures {
  time: string;
  notReady?: string;
  draining: boolean;
  connections: number;
  /** A total since the node started, as is `deliveries`. */
  publishes: number;
  deliveries: number;
  latency: { count: number; p50Ms: number; p95Ms: number; p99Ms: number };
  disk: { freeBytes: number };
  conditions?: Condition[];
}

export interface Condition {
  check: string;
  level: 'ok' | 'warning' | 'failing';
}

/** A response that is gathered from all members. */
export interface Gathered {
  missing?: { id: string; name: string; reason: string }[];
  warnings?: string[];
}

export interface Top extends Gathered {
  since: string;
  tables: Record<string, { rows: { id: string; name?: string; counts: Record<string, number> }[] | null; error: Record<string, number> }>;
}

export interface Person {
  user: string;
  name?: string;
  mail?: string;
  title?: string;
  department?: string;
  deactivated?: boolean;
}

export interface Found extends Gathered {
  total: number;
  people: Person[];
}

export interface DeviceName {
  node: string;
  user: string;
  name?: string;
  endpoint?: string;
  device?: string;
}

export interface Connections extends Gathered {
  total: number;
  connections: (DeviceName & { id: string; kind: string; address: string; client: string; since: string })[];
}

export interface Change {
  at?: string;
  availability?: Availability;
  activity?: Activity;
}

export interface Progress {
  status: 'acknowledged' | 'lagging' | 'untold' | 'unknown';
  why?: string;
  lagMs: number;
}

export interface Devices extends Gathered {
  devices: (DeviceName & { disconnected?: string; watching: number; watches: ({ user: string } & Change & Progress)[] })[];
}

export interface Delivery extends Gathered, Change {
  counts: Record<Progress['status'], number>;
  devices: (DeviceName & Progress)[];
  viewers?: number;
  views?: (DeviceName & Change & { group?: string; groupName?: string; room?: string })[];
}

export interface Revocation {
  user?: string;
  from: string;
  issuedBefore?: string;
  reason?: string;
}

export interface Revocations extends Gathered {
  total: number;
  revocations: Revocation[];
}

export interface Revoked extends Gathered {
  closed: number;
}
