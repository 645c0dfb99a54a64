'use client';

import { use as connectElements } from '@rollcall/sdk/elements';
import { PresenceProvider, useConnection, usePresence, usePresenceClient } from '@rollcall/sdk/react';
import { useEffect, type ReactNode } from 'react';

async function token(): Promise<string> {
  const answer = await fetch('/token');
  if (!answer.ok) throw new Error(`/token was answered with ${answer.status}`);
  return answer.text();
}

export function Presence({ server, children }: { server: string; children: ReactNode }): ReactNode {
  return (
    <PresenceProvider server={server} token={token}>
      <Elements />
      {children}
    </PresenceProvider>
  );
}

// Passes the provider's client to all presence elements on the page.
function Elements(): null {
  const client = usePresenceClient();
  useEffect(() => connectElements(client), [client]);
  return null;
}

export function Activity({ user }: { user?: string }): ReactNode {
  return usePresence(user)?.activity ?? '...';
}

export function Connection(): ReactNode {
  return <p role="status">{useConnection().status}</p>;
}
