// The page's entry point. It opens a board with a key, the page of the person who is signed in, or a way to sign in.

import type { Done, Source } from '@rollcall/sdk';
import { Directory } from '@rollcall/sdk/directory';
import { render, type ComponentChild } from 'preact';
import { KeyBoard } from './board/unattended.js';
import { Connection, ConnectionContext, server } from './connection.js';
import { TimedClient } from './developer/latency.js';
import { Home } from './Home.js';
import { reasonOf, t } from './language/index.js';
import { followIdleness } from './me/idle.js';
import { route, pageAs } from './route.js';
import { keepCompany, loadConfig, openSession, SessionError, type Config } from './session.js';
import { keepFocus } from './ui/focus.js';
import { trouble, whileSaving } from './ui/Notices.js';
import { Viewer, ViewerContext } from './viewer.js';
import { ChooseAccount, SignIn, Unreachable } from './Welcome.js';
import { Recorder } from './why/report.js';
import { registerWorker } from './worker/register.js';

const TOKEN_REFUSED = 4401; // a close code
const RETRY_AFTER = 5_000; // ms until a failed start is repeated

const show = (page: ComponentChild) => render(page, document.getElementById('page')!);

/** A client that tells the user while a choice of theirs is not saved. The state of the device is no choice. */
class PageClient extends TimedClient {
  override publish(source: Source): Promise<Done> {
    const done = super.publish(source);
    return source.source === 'client' ? done : whileSaving(done, this.state.status === 'connected');
  }
}

async function openHome(config: Config, login?: string): Promise<void> {
  const session = openSession(config, login);
  const token = () => session.token();
  await token();
  const me = await new Directory({ server, token }).me();
  const client = new PageClient({ server, stay: true, changeNotices: true, token });
  const connection = new Connection(client);
  const viewer = new Viewer(connection, me, config.accounts, async () => {
    await client.signOut();
    await session.signOut();
    location.assign(pageAs());
  });
  const recorder = new Recorder(client);
  client.log = (line) => recorder.note(line);
  client.on('error', (error) => trouble({ message: reasonOf(error), retryAfterMs: error.retryAfterMs })); // without the code, since no change has failed
  if (!config.development) {
    // A node does not say why it refuses a token. The session does, and it ends if the user is revoked or deactivated.
    client.on('state', ({ error }) => {
      if (error?.code !== 'token_invalid' && error?.closeCode !== TOKEN_REFUSED) return;
      session.forget();
      token().catch(() => {});
    });
    session.onEnded((err) => {
      client.close();
      show(<SignIn reason={err.code} />);
    });
  }
  void followIdleness(client);
  show(<ConnectionContext value={connection}><ViewerContext value={viewer}><Home recorder={recorder} adminUrl={config.adminUrl} /></ViewerContext></ConnectionContext>);
}

let company: Promise<void> | undefined; // a repeated start must not ask for it twice

async function start(): Promise<void> {
  const config = await loadConfig();
  if (!config.development) return openHome(config);
  const query = new URLSearchParams(location.search);
  const wanted = query.get('as')?.trim().toLowerCase();
  const account = config.accounts.find(({ login }) => login === wanted);
  if (!account) return show(<ChooseAccount config={config} />);
  if (query.get('simulate') !== 'no') await (company ??= keepCompany().ready);
  return openHome(config, account.login);
}

function keepStarting(): void {
  start().catch((err: Error) => {
    if (err instanceof SessionError && err.code !== 'unavailable') return show(<SignIn reason={err.code} />);
    show(<Unreachable title={t('unreachable')} advice={t('keepsTrying')} detail={err instanceof SessionError ? err.message : undefined} />);
    setTimeout(keepStarting, RETRY_AFTER);
  });
}

const key = route.value.get('key');
route.subscribe(() => route.value.get('key') === key || location.reload());
if (key) show(<KeyBoard secret={key.trim()} />);
else keepStarting();
keepFocus();
registerWorker();
