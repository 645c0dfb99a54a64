// Everything about one person. The diagnosis is read on request and when the entry changes, because each reading is recorded in the audit log.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Initials } from '../../ui/Avatar.js';
import { useAnswer } from '../api.js';
import { clock } from '../format.js';
import { linkToEntry } from '../place.js';
import { Access } from './Access.js';
import { Deliveries, DeviceList } from './Devices.js';
import { Explained } from './Explained.js';
import { lookUp, personName } from './names.js';

export function Profile({ user }: { user: string }) {
  const [asked, setAsked] = useState(Date.now);
  const refresh = () => setAsked(Date.now());
  const found = useAnswer(() => lookUp(user), [asked]).value;
  const person = found?.people[0] ?? { user };
  const listed = useRef<string | undefined>(undefined);
  useLayoutEffect(() => {
    const now = found && JSON.stringify(person);
    if (now && listed.current && now !== listed.current) refresh(); // as after an erasure
    listed.current = now ?? listed.current;
  }, [found]);
  const name = personName(person);
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => heading.current!.focus(), []);
  return (
    <div class="stack">
      <div class="card panel">
        <div class="profile">
          <span class="face"><Initials name={name} /></span>
          <div>
            <h2 ref={heading} tabIndex={-1}><bdi>{name}</bdi></h2>
            <p class="muted">{[person.title, person.department, person.mail].filter(Boolean).join(' · ')}</p>
            <p class="muted code">{user}</p>
          </div>
          <div class="line"><span class="muted small">As of {clock(asked)}</span><button onClick={refresh}>Refresh</button></div>
        </div>
        {person.deactivated && <p class="stale">This person is deactivated in the directory, and cannot sign in.</p>}
        <Access user={user} name={name} asked={asked} onChange={refresh} />
        {person.name && <a href={linkToEntry(user)}>Their entry in the list</a>}
      </div>
      <Explained user={user} asked={asked} />
      <DeviceList user={user} asked={asked} />
      <Deliveries user={user} asked={asked} />
    </div>
  );
}
