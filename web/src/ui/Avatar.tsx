// A person's photo or initials, and the sign of a presence.

import type { Person } from '@rollcall/sdk/directory';
import { useEffect } from 'preact/hooks';
import { hueOf, initials, lookOf, sheet, signStyle, unknown, type Shown } from '@rollcall/sdk/display';
import { useConnection } from '../connection.js';
import { useRedraw, useStore } from '../store.js';

const SETTLE = 120; // ms that a row must stay in view before its photo is fetched

document.adoptedStyleSheets = [sheet(signStyle)];

/** The sign is hidden from screen readers, so the status must stand beside it in words. */
export function Sign({ presence = unknown }: { presence?: Shown }) {
  const { tone, path, hollow } = lookOf(presence);
  return <svg class={`sign ${tone}${hollow ? ' hollow' : ''}`} viewBox="0 0 16 16" aria-hidden="true"><circle cx="8" cy="8" r="7" /><path d={path} /></svg>;
}

export function Initials({ name }: { name: string }) {
  return <span class="avatar" aria-hidden="true" style={{ '--hue': String(hueOf(name)) }}>{initials(name)}</span>;
}

export function Avatar({ person, presence }: { person: Person; presence?: Shown }) {
  const { photos, connects } = useConnection();
  const redraw = useRedraw();
  const url = photos.get(person);
  useEffect(() => {
    if (url || !person.photo) return;
    const timer = setTimeout(() => photos.fetch(person).then(redraw), SETTLE);
    return () => clearTimeout(timer);
  }, [url, person.user, person.photo, useStore(connects)]);
  return (
    <span class="face">
      {url ? <img class="avatar" src={url} alt="" /> : <Initials name={person.name} />}
      <Sign presence={presence} />
    </span>
  );
}
