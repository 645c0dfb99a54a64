// The dialog of the user's settings.

import { useState } from 'preact/hooks';
import { useLoaded } from '../connection.js';
import { language, languages, t } from '../language/index.js';
import { idleDetection, setIdleDetection } from '../me/idle.js';
import { useStore } from '../store.js';
import { Switch } from '../ui/Controls.js';
import { Dialog } from '../ui/Dialog.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';
import { Agent } from './Agent.js';
import { Calendars } from './Calendars.js';
import { Keys } from './Keys.js';
import { Hours } from './Hours.js';
import { Profile } from './Profile.js';

export function Settings({ onClose }: { onClose(): void }) {
  const [newKeys, setNewKeys] = useState(0);
  const { me } = useViewer();
  return (
    <Dialog id="settings" title={t('settings')} onClose={onClose}>
      {me.directory && <Profile />}
      <Hours />
      <Calendars />
      <Privacy />
      <Blocked />
      <ThisBrowser />
      <Agent onNewKey={() => setNewKeys(newKeys + 1)} />
      <Keys key={newKeys} />
    </Dialog>
  );
}

function Privacy() {
  const viewer = useViewer();
  const settings = useStore(viewer.privacy);
  return (
    <section>
      <h3>{t('privacy')}</h3>
      {settings?.optIn && <Switch label={t('shareStatus')} hint={t('shareStatusHint')} checked={!!settings.agreed} onChange={(agreed) => viewer.setPrivacy({ agreed })} />}
      {settings && <Switch label={t('showLastSeen')} hint={t('showLastSeenHint')} checked={settings.lastSeen} onChange={(lastSeen) => viewer.setPrivacy({ lastSeen })} />}
      <p class="muted small">{settings?.mutualHiding && t('mutualHiding')}</p>
    </section>
  );
}

function Blocked() {
  const viewer = useViewer();
  const { me, blocked, contacts } = viewer;
  const users = useStore(blocked);
  const { value: people = [] } = useLoaded(() => contacts.lookUp(users ?? []), [users, me.directory], 'directory');
  return (
    <section>
      <h3>{t('blockedPeople')}</h3>
      <p class="muted small">{users && t(users.length ? 'blockedPeopleHint' : 'nobodyBlocked')}</p>
      <ul class="items" id="blocked">
        {people.map(({ user, name }) => (
          <li key={user}><bdi class="grow">{name}</bdi><button class="small" aria-label={t('unblockName', { name })} onClick={() => viewer.block(user, false)}>{t('unblock')}</button></li>
        ))}
      </ul>
    </section>
  );
}

function ThisBrowser() {
  const idle = useStore(idleDetection);
  return (
    <section>
      <h3>{t('thisBrowser')}</h3>
      {idle === 'unsupported'
        ? <p class="muted small">{t('idleUnsupported')}</p>
        : <Switch label={t('idleDetection')} hint={t(idle === 'denied' ? 'idleDenied' : 'idleDetectionHint')} checked={idle === 'on'} onChange={(on) => setIdleDetection(on).catch(trouble)} />}
      <div class="line">
        <label class="grow" for="language">{t('language')}</label>
        <select id="language" value={language.value} onChange={(event) => language.set(event.currentTarget.value)}>
          <option value="">{t('browserLanguage')}</option>
          {Object.entries(languages).map(([code, texts]) => <option value={code} lang={code}>{texts.languageName}</option>)}
        </select>
      </div>
    </section>
  );
}
