// A channel for each contact; its last publication, which Centrifugo's cache recovery brings, is the contact's state.
import { Centrifuge } from 'centrifuge';
import { addRow, contacts, server } from './rows';

const client = new Centrifuge(`${server.replace('http', 'ws')}/connection/websocket`);
for (const { id, name } of contacts) {
  const show = addRow(name);
  client.newSubscription(id, { since: {} }).on('publication', ({ data }) => show(data)).subscribe();
}
client.connect();
