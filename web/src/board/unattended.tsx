// A board that is opened with an API key and runs without anybody to reload it.

import { connect, type PresenceError } from '@rollcall/sdk';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Connection, ConnectionContext, server } from '../connection.js';
import { t } from '../language/index.js';
import { Unreachable } from '../Welcome.js';
import { Board } from './Board.js';

const RESTART_AFTER = 60_000; // ms after which a client that has given up, or a watch that has failed, is replaced
const REFUSED = [4401, 4403]; // close codes after which the board shows nobody
const CHECK_EVERY = 3_600_000; // ms between checks for a new version of the page

export function KeyBoard({ secret }: { secret: string }) {
  const [round, setRound] = useState(0);
  const [refusal, setRefusal] = useState<PresenceError>();
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const connection = useMemo(() => new Connection(connect({ server, token: () => secret, stay: true, present: false, changeNotices: true })), [round]);
  const restart = () => void (timer.current ??= setTimeout(() => setRound(round + 1), RESTART_AFTER));
  useEffect(() => {
    const { client, photos } = connection;
    const stop = client.on('state', ({ status, error }) => {
      if (status === 'connected') setRefusal(undefined);
      else if (REFUSED.includes(error?.closeCode ?? 0)) setRefusal(error);
      if (status === 'ended') restart();
    });
    return () => {
      timer.current = undefined;
      stop();
      client.close();
      photos.clear();
    };
  }, [connection]);
  useEffect(() => {
    keepScreenOn();
    reloadAfterUpgrade();
  }, []);
  // An operator's disconnect has no code, and leaves the key valid.
  if (refusal?.code === 'no_answer') return <Unreachable title={t('disconnectedBecause', { reason: t('closedByOperator') })} advice={t('keepsTrying')} />;
  if (refusal) return <Unreachable title={t('keyRefused')} advice={t('keyRefusedHint')} />;
  return <ConnectionContext value={connection}><Board key={round} onFailed={restart} /></ConnectionContext>;
}

// Browsers release a wake lock when the page is hidden.
function keepScreenOn(): void {
  const lock = () => document.hidden || navigator.wakeLock?.request().catch(() => {});
  document.addEventListener('visibilitychange', lock);
  void lock();
}

// Reloads only right after the node has answered, so that the display never ends on the browser's error page.
function reloadAfterUpgrade(): void {
  let loaded: string | undefined;
  const check = async () => {
    const answer = await fetch('assets/app.js', { method: 'HEAD', cache: 'no-store' }).catch(() => undefined);
    const version = answer?.ok && answer.headers.get('ETag');
    if (version && (loaded ??= version) !== version) location.reload();
  };
  setInterval(check, CHECK_EVERY);
  void check();
}
