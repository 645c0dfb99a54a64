// The page of a person who is signed in: teams, people and their own status, and the dialogs above them.

import type { Person } from '@rollcall/sdk/directory';
import { useEffect, useState } from 'preact/hooks';
import { Board } from './board/Board.js';
import { Logo, logoHasName, useCompanyName, useCompanyReads } from './company.js';
import { DemoLinks, isGuest } from './developer/Demo.js';
import { DeveloperTools } from './developer/DeveloperTools.js';
import { language, t } from './language/index.js';
import { OwnButton, OwnPanel, TabStatus } from './me/OwnPanel.js';
import { PrivacyBanner } from './me/PrivacyBanner.js';
import { Card, CardActions } from './people/Card.js';
import { People } from './people/People.js';
import { Teams } from './people/Teams.js';
import { route } from './route.js';
import { CalendarBanner } from './settings/Calendars.js';
import { Settings } from './settings/Settings.js';
import { useStore } from './store.js';
import { Icon } from './ui/Icon.js';
import { Link, StaleBanner } from './ui/Link.js';
import { Notices, trouble } from './ui/Notices.js';
import { useViewer } from './viewer.js';
import type { Recorder } from './why/report.js';
import { Why } from './why/Why.js';

type Opened = { dialog: 'card'; person: Person } | { dialog: 'why'; viewer?: Person } | { dialog: 'settings' };

export function Home({ recorder, adminUrl }: { recorder: Recorder; adminUrl?: string }) {
  const { self, development } = useViewer();
  const me = useStore(self);
  const address = useStore(route);
  const [query, setQuery] = useState('');
  const [opened, open] = useState<Opened>();
  const close = () => open(undefined);
  useStore(language);
  useEffect(() => setQuery(''), [address]);
  if (address.has('board') && me.directory) return <><Board closable /><Notices /></>;
  return (
    <>
      <TabStatus />
      <Header adminUrl={adminUrl} onSettings={() => open({ dialog: 'settings' })} />
      <main class="home">
        <Teams query={query} onChosen={() => setQuery('')} />
        <div class="others">
          <People query={query} onQuery={setQuery} onChoose={(person) => open({ dialog: 'card', person })} />
          {development && <DeveloperTools />}
        </div>
        <OwnPanel onWhy={() => open({ dialog: 'why' })} />
      </main>
      {opened?.dialog === 'card' && (
        <Card person={opened.person} listed={me.directory} onClose={close}>
          <CardActions person={opened.person} onWhy={() => open({ dialog: 'why', viewer: opened.person })} />
        </Card>
      )}
      {opened?.dialog === 'why' && <Why viewer={opened.viewer} recorder={recorder} onClose={close} />}
      {opened?.dialog === 'settings' && <Settings onClose={close} />}
      <Notices />
    </>
  );
}

function Header({ adminUrl, onSettings }: { adminUrl?: string; onSettings(): void }) {
  const { me, accounts, development, signOut } = useViewer();
  useCompanyReads();
  return (
    <header>
      <button class="skip wide-only" onClick={() => document.querySelector<HTMLElement>('#you .group :is(button, input, select)')?.focus()}>{t('toYourStatus')}</button>
      <div class="bar">
        <p class="brand">
          <Logo /> <bdi class={useStore(logoHasName) ? 'unseen' : undefined}>{useCompanyName()}</bdi> {development && <span class="tag">{t('development')}</span>}
        </p>
        {development && <DemoLinks adminUrl={adminUrl} />}
        <Link />
        <button class="quiet round" aria-label={t('settings')} title={t('settings')} aria-haspopup="dialog" onClick={onSettings}><Icon name="settings" /></button>
        <button class="quiet round wide-only" aria-label={t('signOut')} title={t('signOut')} onClick={() => signOut().catch(trouble)}><Icon name="leave" /></button>
        <OwnButton />
      </div>
      <StaleBanner />
      <PrivacyBanner />
      <CalendarBanner onSettings={onSettings} />
      {isGuest(accounts, me.tenant) && <p class="stale banner">{t('guestHint')}</p>}
    </header>
  );
}
