// The presence icon. Each state has a shape as well as a colour, so it can be recognized without colour.

import type { WatchedPresence } from '../stale.js';
import type { Availability } from '../protocol.js';
import { svg } from './dom.js';

type Signed = Pick<WatchedPresence, 'availability' | 'outOfOffice' | 'stale'>;
type Tone = 'available' | 'busy' | 'away' | 'offline' | 'out';
interface Look {
  tone: Tone;
  path: string;
  hollow?: boolean;
}

const check = 'M4.7 8.3 7 10.6l4.3-4.8';
const clock = 'M8 4.6V8.2l2.4 1.6';

const looks: Record<Availability, Look> = {
  Available: { tone: 'available', path: check },
  AvailableIdle: { tone: 'available', path: check, hollow: true },
  Busy: { tone: 'busy', path: '' },
  BusyIdle: { tone: 'busy', path: '', hollow: true },
  DoNotDisturb: { tone: 'busy', path: 'M4.8 8h6.4' },
  BeRightBack: { tone: 'away', path: clock },
  Away: { tone: 'away', path: clock },
  Offline: { tone: 'offline', path: 'm5.7 5.7 4.6 4.6m0-4.6-4.6 4.6', hollow: true },
  PresenceUnknown: { tone: 'offline', path: 'M8 8h.01', hollow: true },
};

const out: Look = { tone: 'out', path: 'M11 8H5.2m2.3-2.4L5.2 8l2.3 2.4', hollow: true };

export function lookOf({ availability, outOfOffice, stale }: Signed): Look {
  if (stale) return looks.PresenceUnknown;
  const base = looks[availability] ?? looks.PresenceUnknown;
  if (!outOfOffice) return base;
  return base.tone === 'available' || base.tone === 'busy' ? { ...base, hollow: true } : out;
}

/** Returns the icon as SVG. It is hidden from screen readers, which read the status text instead. */
export function sign(presence: Signed): SVGElement {
  const { tone, path, hollow } = lookOf(presence);
  return svg('svg', { part: `sign ${tone}`, class: `sign ${tone}${hollow ? ' hollow' : ''}`, viewBox: '0 0 16 16', 'aria-hidden': 'true' },
    svg('circle', { cx: '8', cy: '8', r: '7' }), svg('path', { d: path }));
}

/** Returns the icon as a `data:` URL, for use as a favicon. */
export function icon(presence: Signed): string {
  const style = `<style>${signStyle}:root { --presence-size: 100%; color-scheme: light dark; }</style>`;
  return `data:image/svg+xml,${encodeURIComponent(new XMLSerializer().serializeToString(sign(presence)).replace('>', `>${style}`))}`;
}

export const signStyle = `
.sign { inline-size: var(--presence-size, 0.8em); block-size: var(--presence-size, 0.8em); flex: none; vertical-align: -0.06em; stroke-width: 1.8; stroke-linecap: round; stroke-linejoin: round; }
.sign circle { fill: currentColor; stroke: currentColor; }
.sign path { fill: none; stroke: var(--presence-mark, light-dark(#fff, #16161d)); }
.sign.hollow circle { fill: none; }
.sign.hollow path { stroke: currentColor; }
.available { color: var(--presence-available, light-dark(#0b7a0b, #5cc64d)); }
.busy { color: var(--presence-busy, light-dark(#c4262e, #f4707f)); }
.away { color: var(--presence-away, light-dark(#a66300, #f0b429)); }
.offline { color: var(--presence-offline, light-dark(#616161, #9899ab)); }
.out { color: var(--presence-out, light-dark(#a3278f, #dd86d1)); }
@media (forced-colors: active) {
  .sign { color: CanvasText; }
  .sign path { stroke: Canvas; }
}
`;
