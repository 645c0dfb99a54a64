// Lets the conformance suite drive the TypeScript SDK, as `npm run build` in sdk/ has built it. It does what an app
// would do, and makes up for nothing that the SDK lacks.

import { createInterface } from 'node:readline';
import { connect, type Client, type Device, type DeviceKind } from '../../../sdk/dist/index.js';
import { enterRoom, type Room } from '../../../sdk/dist/rooms.js';

interface Connect {
  do: 'connect';
  servers: string[];
  tokenUrl: string;
  endpoint: string;
  device: DeviceKind;
}

type Command =
  | ({ do: 'publish' } & Pick<Device, 'availability' | 'activity'>)
  | { do: 'watch'; users: string[] }
  | { do: 'used' | 'foreground' | 'signOut' }
  | { do: 'background'; seconds: number }
  | { do: 'quiet'; on: boolean }
  | { do: 'enterRoom' | 'leaveRoom'; room: string };

const say = (event: object) => console.log(JSON.stringify(event));
const warn = (error: unknown) => console.error(String(error));

const rooms = new Map<string, Room>();
const watches = new Map<string, () => void>();

function start({ servers, tokenUrl, endpoint, device }: Connect): Client {
  const client = connect({ server: servers, token: () => fetch(tokenUrl), endpoint, device });
  client.on('error', warn);
  client.on('state', ({ status, error }) => {
    say(status === 'ended' ? { ended: String(error) } : { connected: status === 'connected' });
  });
  return client;
}

// Each user has a watch of their own, as each row of a list would.
function watch(client: Client, users: Set<string>): void {
  for (const [user, end] of watches) {
    if (users.has(user)) continue;
    end();
    watches.delete(user);
  }
  for (const user of users) {
    if (watches.has(user)) continue;
    const end = client.watch([user], ({ availability, activity }) => say({ user, availability, activity }), {
      quiet: true,
    });
    watches.set(user, end);
  }
}

async function obey(client: Client, command: Command): Promise<unknown> {
  switch (command.do) {
    case 'publish': {
      const { availability, activity } = command;
      return client.publish({ source: 'client', availability, activity } as Device);
    }
    case 'watch':
      return watch(client, new Set(command.users));
    case 'used':
      return client.used();
    case 'background':
      return client.background(1000 * command.seconds);
    case 'foreground':
      return client.wake();
    case 'signOut':
      return client.signOut();
    case 'quiet':
      return client.setHidden(command.on);
    case 'enterRoom': {
      const { room } = command;
      const entered = enterRoom(client, room, {}, ({ members }) => {
        say({ room, members: members.map(({ user }) => user) });
      });
      return rooms.set(room, entered);
    }
    case 'leaveRoom':
      return rooms.get(command.room)?.leave();
  }
}

say({ can: ['quiet', 'rooms'] });
let client: Client | undefined;
for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line) as Connect | Command;
  if (command.do === 'connect') client = start(command);
  else if (client) obey(client, command).catch(warn);
}
client?.close();
