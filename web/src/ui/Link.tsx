// The state of the connection and, while it is down, the age of what the page shows.

import type { State } from '@rollcall/sdk';
import { useMemo } from 'preact/hooks';
import { useClientState, useConnection } from '../connection.js';
import { reasonOf, t } from '../language/index.js';
import { useNow, when } from '../language/time.js';
import { useStore } from '../store.js';

const CLOSED_BY_OPERATOR = 4403; // a close code, unless it comes with a refusal

const reason = ({ error }: State) => (!error || error.closeCode === 1000 ? t('signedOut') : error.closeCode === CLOSED_BY_OPERATOR && error.code === 'no_answer' ? t('closedByOperator') : reasonOf(error));

function linkWords(state: State, connects: number): string {
  switch (state.status) {
    case 'connected':
      return t('connected');
    case 'connecting':
    case 'background':
      return t(connects ? 'reconnecting' : 'connecting');
    case 'waiting':
      return t(connects ? 'connectionLost' : 'noConnectionYet');
    case 'ended':
      return t('disconnectedBecause', { reason: reason(state) });
  }
}

export function Link() {
  const state = useClientState();
  const connects = useStore(useConnection().connects);
  return <p class="link" id="link" role="status" data-status={state.status} data-resumed={connects > 1 ? String(!!state.resumed) : undefined}>{linkWords(state, connects)}</p>;
}

export function StaleBanner() {
  const { client, connects } = useConnection();
  const state = useClientState();
  const lost = state.status !== 'connected' && connects.value > 0;
  const lostAt = useMemo(Date.now, [lost]);
  if (!state.error) return null;
  const ended = state.status === 'ended';
  return (
    <div class="stale" id="stale">
      <p id="stale-words">
        {lost ? t('knownAt', { time: when(lostAt) }) : t('notConnectedBecause', { reason: reason(state) })} {!ended && <NextTry state={state} />}
      </p>
      <button onClick={() => (ended ? location.reload() : client.retry())}>{t(ended ? 'signInAgain' : 'tryNow')}</button>
    </div>
  );
}

// The countdown is outside of any live region, so it is not spoken every second.
function NextTry({ state: { status, retryAt = 0 } }: { state: State }) {
  const now = useNow(1000);
  return <>{status === 'waiting' ? t('nextTry', { seconds: Math.max(1, Math.ceil((retryAt - now) / 1000)) }) : t('tryingNow')}</>;
}
