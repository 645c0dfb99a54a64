// A person's initials in a circle, with room for the sign of their presence at its edge.

import { h, part } from './dom.js';

/** Returns the first letters of the first and the last word, ignoring text in parentheses. */
export function initials(name: string): string {
  const letters = name.replace(/\(.*?\)/g, ' ').split(/\s+/).flatMap((word) => word.match(/[\p{L}\p{N}]\p{M}*/u) ?? []);
  return letters.filter((_, i) => i === 0 || i === letters.length - 1).join('').toUpperCase();
}

/** Returns the hue of a name's circle, in degrees. */
export const hueOf = (name: string): number => [...name].reduce((hue, letter) => (hue * 31 + letter.codePointAt(0)!) % 359, 0);

export function avatar(name: string): HTMLElement {
  const circle = h('span', part('avatar', { 'aria-hidden': 'true' }), initials(name));
  circle.style.setProperty('--hue', String(hueOf(name)));
  return circle;
}

export const avatarStyle = `
.face { --size: var(--presence-avatar, 2.5rem); position: relative; display: block; flex: none; inline-size: var(--size); block-size: var(--size); }
.avatar { display: grid; place-items: center; block-size: 100%; border-radius: 50%; font-size: calc(var(--size) * 0.34); font-weight: 600; user-select: none;
  background: light-dark(oklch(0.92 0.05 var(--hue)), oklch(0.37 0.06 var(--hue))); color: light-dark(oklch(0.38 0.1 var(--hue)), oklch(0.93 0.04 var(--hue))); }
.face .sign { font-size: calc(var(--size) * 0.25 + 7.5px); position: absolute; inset-block-end: -3px; inset-inline-end: -3px; padding: 2px; border-radius: 50%; background: var(--presence-surface, Canvas); }
`;
