// Polls the cluster's health, and turns the nodes' counters into samples for the plots.

import { useEffect, useState } from 'preact/hooks';
import { edition, request } from '../api.js';
import type { Figures, Health, Member } from '../reports.js';

const INTERVAL = 2000;
const TIMEOUT = 6000; // ms; the node answers within 2 s even if a member hangs
const KEPT = 15 * 60_000;
/** The ms after which the page reads everything again, for what the revision does not cover. Each read is a line in the audit log. */
const REREAD = 60_000;

/** One node's load. A rate is undefined in the node's first sample, and the latencies are if it has delivered nothing. */
export interface Load {
  connections: number;
  publishes?: number;
  deliveries?: number;
  p50Ms?: number;
  p95Ms?: number;
  p99Ms?: number;
}

export interface Sample {
  time: number;
  /** By node id. A node that gave no figures is absent. */
  loads: Map<string, Load>;
}

export interface Watch {
  /** The last report. It stays while the node does not answer. */
  health?: Health;
  failure?: { since: number; reason: string };
  samples: Sample[];
}

export const nodeName = ({ name, id }: Member): string => name || id;

function loadOf(now: Figures, before: Figures | undefined): Load {
  const seconds = before ? (Date.parse(now.time) - Date.parse(before.time)) / 1000 : 0;
  const rate = (counter: 'publishes' | 'deliveries') => (before && seconds > 0 ? (now[counter] - before[counter]) / seconds : undefined);
  return { connections: now.connections, publishes: rate('publishes'), deliveries: rate('deliveries'), ...(now.latency.count > 0 && now.latency) };
}

function loadsOf(health: Health, previous: Health | undefined): Sample['loads'] {
  const loads: Sample['loads'] = new Map();
  for (const { id, started, figures } of health.nodes) {
    const before = previous?.nodes.find((node) => node.id === id && node.started === started); // a restart resets the counters
    if (figures) loads.set(id, loadOf(figures, before?.figures));
  }
  return loads;
}

/** The revision of the last report that has advanced the edition, and when it came. */
let followed: { revision?: string; at: number } = { at: 0 };

/** Makes the views read their data again if it may have changed. A hidden tab waits until it is seen. */
function follow({ revision }: Health, afterOutage: boolean): void {
  if (afterOutage) followed.at = 0;
  if (document.hidden || (revision === followed.revision && Date.now() - followed.at < REREAD)) return;
  followed = { revision, at: Date.now() };
  edition.set(edition.value + 1);
}

async function advance(watch: Watch): Promise<Watch> {
  const asked = Date.now();
  const withSample = (loads: Sample['loads']) => [...watch.samples.filter(({ time }) => time > asked - KEPT), { time: Date.now(), loads }];
  try {
    const health = await request<Health>('GET', 'health', {}, { timeout: TIMEOUT });
    follow(health, !!watch.failure);
    return { health, samples: withSample(loadsOf(health, watch.health)) };
  } catch (error) {
    return { health: watch.health, failure: { since: watch.failure?.since ?? asked, reason: (error as Error).message }, samples: withSample(new Map()) };
  }
}

export function useWatch(): Watch {
  const [watch, setWatch] = useState<Watch>({ samples: [] });
  useEffect(() => {
    const timer = setTimeout(() => advance(watch).then(setWatch), watch.samples.length ? INTERVAL : 0);
    return () => clearTimeout(timer);
  }, [watch]);
  return watch;
}
