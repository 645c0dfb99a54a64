// The screens that come before a sign-in.

import { useEffect } from 'preact/hooks';
import { Logo, readPublicCompany, useCompanyName, useTitle } from './company.js';
import { DemoLinks, isGuest } from './developer/Demo.js';
import { t } from './language/index.js';
import { pageAs } from './route.js';
import { signInAddress, type Config, type SessionError } from './session.js';
import { Initials } from './ui/Avatar.js';

export function SignIn({ reason }: { reason: SessionError['code'] }) {
  useEffect(readPublicCompany, []);
  useTitle();
  return (
    <main class="notice">
      <Logo />
      <h1 dir="auto">{useCompanyName()}</h1>
      <p class="muted">{t(reason === 'refused' ? 'accessEnded' : reason === 'not_renewed' ? 'sessionEnded' : 'tagline')}</p>
      <a class="button primary" href={signInAddress()}>{t('signIn')}</a>
    </main>
  );
}

export function ChooseAccount({ config: { accounts, adminUrl } }: { config: Config }) {
  useEffect(readPublicCompany, []);
  useTitle();
  return (
    <main class="notice">
      <Logo />
      <h1>{t('chooseAccount')}</h1>
      <p class="muted">{t('chooseAccountHint')}</p>
      <ul class="faces">
        {accounts.map(({ login, name, title, tenant }) => (
          <li key={login}>
            <a class="card" href={pageAs(login) + location.hash}>
              <span class="face"><Initials name={name} /></span>
              <strong>{name}</strong>
              <span class="muted">{title}</span>
              {isGuest(accounts, tenant) && <span class="tag">{t('otherCompany')}</span>}
            </a>
          </li>
        ))}
      </ul>
      <DemoLinks adminUrl={adminUrl} />
    </main>
  );
}

export function Unreachable({ title, advice, detail }: { title: string; advice: string; detail?: string }) {
  return (
    <main class="notice">
      <Logo />
      <h1>{title}</h1>
      <p class="muted">{advice}</p>
      {detail && <p class="muted small" lang="en">{detail}</p>}
    </main>
  );
}
