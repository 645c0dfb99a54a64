import type { Metadata } from 'next';
import type { ReactNode } from 'react';
import { Presence } from './presence';
import { server } from './settings';

export const dynamic = 'force-dynamic'; // the node's address is read when the app runs, not when it is built
export const metadata: Metadata = { title: 'Colleagues', icons: 'data:,' };

export default function Layout({ children }: { children: ReactNode }): ReactNode {
  return (
    <html lang="en">
      <body>
        <Presence server={server}>{children}</Presence>
      </body>
    </html>
  );
}
