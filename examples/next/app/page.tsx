import type { ReactNode } from 'react';
import { Activity, Connection } from './presence';

const colleagues: { name: string; user?: string }[] = [
  { name: 'Bob', user: 'b0b00000-6c1f-4f0e-a9be-000000000002' },
  { name: 'Carol', user: 'ca401000-6c1f-4f0e-a9be-000000000003' },
  { name: 'Guest' }, // invited, and without an id yet
];

// The server renders the names. Their presence follows in the browser.
export default function Page(): ReactNode {
  return (
    <main>
      <h1>Colleagues</h1>
      <Connection />
      <ul>
        {colleagues.map(({ name, user }) => (
          <li key={name}><presence-badge user={user} /> {name}: <Activity user={user} /></li>
        ))}
      </ul>
      <presence-picker />
    </main>
  );
}
