// The screens that come before a sign-in.

import { t } from './language/index.js';
import { pageAs } from './route.js';
import { signInAddress, type Account } from './session.js';
import { Initials } from './ui/Avatar.js';

const Logo = () => <img src="assets/icon.svg" alt="" width="64" height="64" />;

export function SignIn({ refused }: { refused: boolean }) {
  return (
    <main class="notice">
      <Logo />
      <h1>Rollcall</h1>
      <p class="muted">{t(refused ? 'accessEnded' : 'tagline')}</p>
      <a class="button primary" href={signInAddress()}>{t('signIn')}</a>
    </main>
  );
}

export function ChooseAccount({ accounts }: { accounts: Account[] }) {
  return (
    <main class="notice">
      <Logo />
      <h1>{t('chooseAccount')}</h1>
      <p class="muted">{t('chooseAccountHint')}</p>
      <ul class="faces">
        {accounts.map(({ login, name, title }) => (
          <li key={login}>
            <a class="card" href={pageAs(login) + location.hash}>
              <span class="face"><Initials name={name} /></span>
              <strong>{name}</strong>
              <span class="muted">{title}</span>
            </a>
          </li>
        ))}
      </ul>
    </main>
  );
}

export function Unreachable({ title, detail }: { title: string; detail: string }) {
  return (
    <main class="notice">
      <Logo />
      <h1>{title}</h1>
      <p class="muted">{t('keepsTrying')}</p>
      <p class="muted small" lang="en">{detail}</p>
    </main>
  );
}
