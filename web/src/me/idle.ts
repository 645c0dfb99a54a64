// Takes the user's activity from the Idle Detection API, so that work in another window counts. The API tells only
// whether the computer is in use and whether its screen is locked.

import type { Client } from '@rollcall/sdk';
import { SavedStore, Store } from '../store.js';

const THRESHOLD = 60_000; // ms without input after which the browser reports "idle"; it allows no less
const REPORT_EVERY = 30_000; // ms; the browser has no event for "still active"

interface Detector extends EventTarget {
  userState: 'active' | 'idle' | null;
  screenState: 'locked' | 'unlocked' | null;
  start(options: { threshold: number; signal: AbortSignal }): Promise<void>;
}

const { IdleDetector } = globalThis as { IdleDetector?: { new (): Detector; requestPermission(): Promise<PermissionState> } };

const wanted = new SavedStore('idleDetection', true);

/** `prompt` means that the user has not decided yet. */
export const idleDetection = new Store<'unsupported' | 'prompt' | 'denied' | 'off' | 'on'>('unsupported');

/** Turning it on needs a click, because the browser may ask for permission. */
export async function setIdleDetection(on: boolean): Promise<void> {
  if (on) await IdleDetector?.requestPermission();
  wanted.set(on);
}

export async function followIdleness(client: Client): Promise<void> {
  const permission = IdleDetector && (await navigator.permissions.query({ name: 'idle-detection' as PermissionName }).catch(() => undefined));
  if (!permission) return;
  let running: AbortController | undefined;
  const update = () => {
    running?.abort();
    running = new AbortController();
    idleDetection.set(!wanted.value ? 'off' : permission.state === 'granted' ? 'on' : permission.state);
    if (idleDetection.value === 'on') detect(client, new IdleDetector(), running.signal);
  };
  permission.onchange = update;
  wanted.subscribe(update);
  update();
}

function detect(client: Client, detector: Detector, signal: AbortSignal): void {
  let away = false;
  const report = () => {
    const locked = !signal.aborted && detector.screenState === 'locked';
    if (locked !== away) {
      away = locked;
      // After a failure the next report tries again.
      client.publish({ source: 'client', availability: locked ? 'Away' : 'Available' }).catch(() => (away = !locked));
    }
    if (!locked && detector.userState === 'active') client.used();
  };
  const timer = setInterval(report, REPORT_EVERY);
  signal.onabort = () => (clearInterval(timer), report());
  detector.addEventListener('change', report, { signal });
  detector.start({ threshold: THRESHOLD, signal }).catch(() => signal.aborted || idleDetection.set('denied'));
}
