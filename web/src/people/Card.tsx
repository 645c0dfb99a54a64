// A person's card: their presence in full, how to reach them, and what the viewer can do about them.

import type { Person } from '@rollcall/sdk/directory';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { company } from '../company.js';
import { useConnection, useLoaded, usePresence } from '../connection.js';
import { t } from '../language/index.js';
import { timeOfDay, useNow, when } from '../language/time.js';
import { fragment, pageAs, route } from '../route.js';
import { isSimulated } from '../session.js';
import { useStore } from '../store.js';
import { Avatar } from '../ui/Avatar.js';
import { Dialog } from '../ui/Dialog.js';
import { Icon } from '../ui/Icon.js';
import { useViewer } from '../viewer.js';
import { isExternal, type Contact } from './contacts.js';
import { chatLink, splitLinks } from './links.js';
import { absenceText, isFree, placeOf, seenText, statusText } from './status.js';

const AGE_EVERY = 10_000; // ms between updates of the times

// A browser may not know a zone that the directory has.
function localTime(now: number, zone: string | undefined): string {
  try {
    return zone ? t('localTime', { time: timeOfDay(new Date(now), zone) }) : '';
  } catch {
    return '';
  }
}

function Phone({ number }: { number: string }) {
  const split = useLoaded(() => import('./phone.js'), []).value?.splitPhones;
  return <bdi>{split?.(number).map(({ text, url }) => (url ? <a href={url}>{text}</a> : text)) ?? number}</bdi>;
}

/** Follows a person's entry while a dialog is about them. It calls `onGone` when the directory no longer lists them. */
export function useEntry(person: Contact | undefined, listed: boolean, onGone: () => void) {
  const { directory } = useConnection();
  const user = person?.user;
  const { value } = useLoaded(async () => ({ entry: user && listed && !isExternal(user) ? await directory.person(user) : undefined }), [user, listed], 'directory');
  const gone = person && !person.unlisted && value && !value.entry;
  useEffect(() => void (gone && onGone()), [gone]);
  return value?.entry;
}

interface Props {
  person: Contact;
  /** Reads the person's entry from the directory. */
  listed: boolean;
  /** Leaves out the links to teams and chat, when the person was last seen and since when the status holds, which do not belong on a wall. */
  discreet?: boolean;
  onClose(): void;
  children?: ComponentChildren;
}

export function Card({ person: given, listed, discreet, onClose, children }: Props) {
  const { schedule } = useConnection();
  const { user } = given;
  const { chat } = useStore(company);
  const presence = usePresence(user);
  const known = presence?.lastKnown ?? presence;
  const now = useNow(AGE_EVERY);
  const entry = useEntry(given, listed, onClose);
  const person = entry ?? given;
  const read = useLoaded(async () => presence && { version: presence.version, ...(await schedule.times(user)) }, [presence?.version]).value;
  const { since, freeAt } = (read?.version === presence?.version && read) || {};
  const zone = person.timeZone ?? read?.timeZone;
  const note = [...new Set([known?.outOfOffice?.message, known?.note?.content])].filter(Boolean).join('\n\n');
  const [place, time] = [placeOf(known), localTime(now, zone)];
  const device = known?.availability !== 'Offline' && known?.device === 'Mobile' && t('onMobile');
  useEffect(() => route.subscribe(onClose), []);
  return (
    <Dialog id="person" title={person.name} onClose={onClose} tools={isSimulated(user) && <span class="tag">{t('simulated')}</span>}>
      <div class="profile">
        <Avatar person={person} presence={presence} />
        <div>
          <p class="muted" dir="auto">{[person.title, person.department].filter(Boolean).join(' · ')}</p>
          <p id="person-status"><strong>{statusText(presence)}</strong> {since && !discreet && t('since', { time: when(since) })}</p>
          <p class="muted" id="person-facts">{known && [freeAt && t('freeAt', { time: when(freeAt) }), absenceText(known, person.timeZone), !discreet && seenText(known), device].filter(Boolean).join(' · ')}</p>
        </div>
      </div>
      <p class="note" id="person-note" dir="auto">
        {splitLinks(note).map(({ text, link }) => (link ? <a href={text} target="_blank" rel="noopener noreferrer">{text}</a> : text))}
      </p>
      <ul class="facts">
        {time && <li><Icon name="clock" />{time}</li>}
        {(place || person.office) && <li><Icon name={place ?? 'Office'} /><bdi>{[place && t(place), person.office].filter(Boolean).join(' · ')}</bdi></li>}
        {person.mail && <li><Icon name="mail" /><a href={`mailto:${encodeURIComponent(person.mail).replace('%40', '@')}`}>{person.mail}</a></li>}
        {chat && person.mail && !discreet && <li><Icon name="chat" /><a href={chatLink(chat, person.mail)} target="_blank" rel="noopener noreferrer">{t('startChat')}</a></li>}
        {person.phone && <li><Icon name="phone" /><Phone number={person.phone} /></li>}
        {!discreet && !!entry?.groups?.length && (
          <li><Icon name="people" /><span class="links">{entry.groups.map(({ id, name }) => <a key={id} href={fragment({ team: id })} onClick={onClose}>{name}</a>)}</span></li>
        )}
      </ul>
      {children}
    </Dialog>
  );
}

export function CardActions({ person, onWhy }: { person: Person; onWhy(): void }) {
  const viewer = useViewer();
  const { me, contacts, favourites, blocked, alerts } = viewer;
  const { user } = person;
  const [starred, isBlocked, awaited] = [!!useStore(favourites)?.includes(user), useStore(blocked)?.includes(user), user in useStore(alerts)];
  const presence = usePresence(user);
  const login = contacts.accounts.find((account) => account.user === user)?.login;
  if (user === me.user) return null;
  return (
    <>
      <div class="line wrap">
        {(awaited || (presence && !isFree(presence))) && (
          <button class={awaited ? '' : 'primary'} aria-pressed={awaited} onClick={() => (awaited ? alerts.remove(user) : alerts.add(user))}><Icon name="bell" />{t('tellMe')}</button>
        )}
        <button class={starred ? 'starred' : ''} aria-pressed={starred} onClick={() => viewer.star(user, !starred)}><Icon name="star" />{t('favourite')}</button>
      </div>
      <p class="muted small" aria-live="polite">{[awaited && t('tellMeHint'), isBlocked && t('blockedHint')].filter(Boolean).join(' ')}</p>
      <div class="actions small">
        <button class="inline" aria-haspopup="dialog" onClick={onWhy}>{t('whatTheySee')}</button>
        {login && <a href={pageAs(login)} target="_blank" rel="noopener">{t('openAs')}</a>}
        <button class="quiet end" onClick={() => viewer.block(user, !isBlocked)}>{t(isBlocked ? 'unblock' : 'block')}</button>
      </div>
    </>
  );
}
