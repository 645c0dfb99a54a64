// Shows the state of the connection and, while it is down, how old the displayed data is.

import type { Client, State } from '@rollcall/sdk';
import { $, timeOfDay, write } from './dom.js';

/** Calls `run` each time the client has connected. */
export function whenConnected(client: Client, run: () => void): void {
  let before = client.state.status;
  client.on('state', ({ status }) => {
    if (status === 'connected' && before !== status) run();
    before = status;
  });
}

export function showConnection(client: Client): void {
  let connections = 0;
  let lostAt: number | undefined;
  let countdown: ReturnType<typeof setTimeout> | undefined;
  // The countdown is outside the live region, so it is not spoken every second.
  const paint = () => {
    const { state } = client;
    const lost = state.status !== 'connected' && connections > 0;
    lostAt = lost ? lostAt ?? Date.now() : undefined;
    $('link').dataset.status = state.status;
    write($('link-words'), linkWords(state, connections));
    $('board').toggleAttribute('data-stale', lost);
    $('stale').hidden = !state.error;
    write($('stale-words'), `${lostAt ? `Showing what was known at ${timeOfDay(lostAt)}.` : `Not connected: ${reason(state)}.`} ${nextStep(state)}`);
    write($('retry'), state.status === 'ended' ? 'Sign in again' : 'Try now');
    clearTimeout(countdown);
    if (state.status === 'waiting') countdown = setTimeout(paint, 1000);
  };
  whenConnected(client, () => connections++);
  client.on('state', paint);
  $('retry').onclick = () => (client.state.status === 'ended' ? location.reload() : client.retry());
  paint();
}

function reason({ error }: State): string | undefined {
  return error?.code === 'ended' ? 'signed out' : error?.message;
}

function linkWords(state: State, connections: number): string {
  switch (state.status) {
    case 'connected':
      if (connections === 1) return 'Connected';
      return state.resumed ? 'Connected again, resumed' : 'Connected again, all asked anew';
    case 'connecting':
      return connections ? 'Reconnecting' : 'Connecting';
    case 'waiting':
      return connections ? 'Connection lost' : 'No connection yet';
    case 'ended':
      return `Disconnected: ${reason(state)}`;
  }
}

function nextStep({ status, retryAt = 0 }: State): string {
  if (status === 'waiting') return `Next try in ${Math.max(1, Math.ceil((retryAt - Date.now()) / 1000))} s.`;
  return status === 'connecting' ? 'Trying now.' : '';
}
