import { PresenceProvider, useConnection, usePresence } from '@rollcall/sdk/react';
import { createRoot } from 'react-dom/client';

const server = new URLSearchParams(location.search).get('node') ?? 'http://127.0.0.1:8080';
const token = async () => (await (await fetch(`${server}/dev/token?user=alice`)).json()).access_token;

function Colleague({ name, user }) {
  const presence = usePresence(user);
  return <li>{name}: {presence ? presence.activity : '...'}</li>;
}

function Connection() {
  const { status } = useConnection();
  return <p role="status">{status}</p>;
}

createRoot(document.querySelector('#app')).render(
  <PresenceProvider server={server} token={token}>
    <Connection />
    <ul>
      <Colleague name="Bob" user="b0b00000-6c1f-4f0e-a9be-000000000002" />
      <Colleague name="Carol" user="ca401000-6c1f-4f0e-a9be-000000000003" />
    </ul>
  </PresenceProvider>,
);
