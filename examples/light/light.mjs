#!/usr/bin/env node
// A status light for the terminal: node light.mjs http://127.0.0.1:8080 <user> [<user> ...]
// The access token is read from the environment variable ROLLCALL_TOKEN.
import { connect } from '@rollcall/sdk';

const [server, ...users] = process.argv.slice(2);
if (!users.length || !process.env.ROLLCALL_TOKEN) {
  console.error('usage: ROLLCALL_TOKEN=... node light.mjs SERVER USER...');
  process.exit(2);
}
const colours = { Available: 32, Busy: 31, BusyIdle: 31, DoNotDisturb: 31, Away: 33, AvailableIdle: 33, BeRightBack: 33 };
const client = connect({ server, token: () => process.env.ROLLCALL_TOKEN });
const shown = new Map();
function show(watched) {
  const presence = client.get(watched);
  if (!presence) return;
  const { availability, activity } = presence.stale ? { activity: 'PresenceUnknown' } : presence;
  const line = `\x1b[${colours[availability] ?? 90}m●\x1b[0m ${presence.user} ${activity}`;
  if (line !== shown.get(watched)) console.log(line);
  shown.set(watched, line);
}
for (const user of users) client.watch(user, () => show(user));
client.on('stale', () => users.forEach(show));
client.on('state', ({ status, error }) => {
  if (status === 'ended' && error.code !== 'ended') {
    console.error(error.message);
    process.exitCode = 1;
  }
});
process.once('SIGINT', () => client.close());
