// The user's own panel, and their status in the tab's icon and title.

import type { Presence } from '@rollcall/sdk';
import { useEffect, useRef } from 'preact/hooks';
import { icon, unknown } from '@rollcall/sdk/display';
import { useTitle } from '../company.js';
import { useConnection, useLoaded, usePresence } from '../connection.js';
import { t } from '../language/index.js';
import { absenceText, statusText } from '../people/status.js';
import { useStore } from '../store.js';
import { Avatar } from '../ui/Avatar.js';
import { Icon } from '../ui/Icon.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';
import { idleDetection, setIdleDetection } from './idle.js';
import { NoteField } from './NoteField.js';
import { Plans } from './Plans.js';
import { StatusPicker } from './StatusPicker.js';
import { WorkLocation } from './WorkLocation.js';

const LONGEST_WAIT = 3_600_000; // ms; a timer cannot wait for weeks

export function TabStatus() {
  const { me } = useViewer();
  const presence = usePresence(me.user);
  const shown = presence && !presence.stale ? presence : unknown;
  const picture = icon(shown);
  useTitle(me.person.name, statusText(shown));
  useEffect(() => void (document.querySelector<HTMLLinkElement>('#icon')!.href = picture), [picture]);
  return null;
}

/** Opens the panel on a narrow screen. */
export function OwnButton() {
  const { me } = useViewer();
  const presence = usePresence(me.user);
  return <button class="you-open" id="you-open" popovertarget="you"><span aria-hidden="true"><Avatar person={me.person} presence={presence} /></span>{t('yourStatus')}</button>;
}

// Only a read shows whether the status is chosen, and until when. Nothing arrives when a choice ends without a visible
// change, so it is also read again at its end.
function useOwnRead(user: string, version: string | undefined): { own?: Presence; reload(): void } {
  const connection = useConnection();
  const { value: own, reload } = useLoaded(async () => (await connection.client.api.read([user]))[0], [version], 'account');
  useEffect(() => {
    if (!own?.forced?.until) return;
    const timer = setTimeout(reload, Math.min(LONGEST_WAIT, Math.max(Date.parse(own.forced.until) - Date.now(), 5_000)));
    return () => clearTimeout(timer);
  }, [own]);
  return { own, reload: () => connection.changed('account') };
}

export function OwnPanel({ onWhy }: { onWhy(): void }) {
  const { me, privacy, signOut } = useViewer();
  const settings = useStore(privacy);
  // Until the user agrees, the node hides their choices from them too, so they could not see what they are about to share.
  const withheld = !!settings?.optIn && !settings.agreed;
  const presence = usePresence(me.user);
  const known = presence?.lastKnown ?? presence;
  const { own, reload } = useOwnRead(me.user, presence?.version);
  const ref = useRef<HTMLElement>(null);
  useEffect(() => {
    const narrow = matchMedia('(width < 52rem)');
    narrow.onchange = () => ref.current?.togglePopover(false);
    return () => void (narrow.onchange = null);
  }, []);
  return (
    <section ref={ref} class="card sheet you" id="you" aria-labelledby="you-name" popover="auto">
      <div class="profile">
        <Avatar person={me.person} presence={presence} />
        <div>
          <h2 id="you-name" dir="auto">{me.person.name}</h2>
          <p><span id="you-words">{statusText(presence ?? unknown)}</span> <button class="inline" aria-haspopup="dialog" onClick={onWhy}>{t('why')}</button></p>
          <p class="muted small" id="you-hours">{known && absenceText(known, me.person.timeZone)}</p>
        </div>
        <button class="quiet round you-close" popovertarget="you" popovertargetaction="hide" aria-label={t('close')}><Icon name="close" /></button>
      </div>
      {withheld ? <p class="hint small" id="withheld">{t('agreeFirst')}</p> : (
        <>
          <StatusPicker own={own} onPublished={reload} />
          <NoteField note={known?.note?.content ?? ''} data={known?.note?.data} expiry={own?.note?.expiry} onPublished={reload} />
          <WorkLocation presence={known} />
        </>
      )}
      <Plans onChanged={reload} />
      <IdleOffer />
      <button class="quiet you-close" onClick={() => signOut().catch(trouble)}><Icon name="leave" />{t('signOut')}</button>
    </section>
  );
}

function IdleOffer() {
  if (useStore(idleDetection) !== 'prompt') return null;
  return (
    <div class="hint small">
      <p>{t('idleOffer')}</p>
      <div class="line">
        <button onClick={() => setIdleDetection(true)}>{t('allow')}</button>
        <button class="quiet" onClick={() => setIdleDetection(false)}>{t('noThanks')}</button>
      </div>
    </div>
  );
}
