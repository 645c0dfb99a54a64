// The drawer of development mode: it plays a phone system and a calendar, and logs changes with their latency.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { useConnection } from '../connection.js';
import { t } from '../language/index.js';
import { useNow, when } from '../language/time.js';
import { SavedStore, useRedraw, useStore } from '../store.js';
import { Sign } from '../ui/Avatar.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';
import { ChangeLog } from './changes.js';
import { spell } from './latency.js';
import { Sources, type Kind } from './sources.js';

const CHECK_EVERY = 5_000; // ms between checks for an ended call or calendar entry
const kinds: Kind[] = ['call', 'conference', 'presenting', 'meeting', 'focus', 'outOfOffice'];
const lengths = { minutes15: 15, minutes30: 30, hour1: 60, hours4: 240 };

const opened = new SavedStore('developerTools', false);

export function DeveloperTools() {
  const { client } = useConnection();
  const { me, contacts } = useViewer();
  const log = useMemo(() => new ChangeLog(), []);
  const changes = useStore(log).map((change) => ({ ...change, took: log.latency(change) }));
  const timed = changes.find(({ took }) => took !== undefined);
  const open = useStore(opened);
  useEffect(() => log.follow(client, [me.person, ...contacts.accounts], !open), [open]); // an open drawer times each change
  return (
    <details class="card developer" open={open} onToggle={(event) => opened.set(event.currentTarget.open)}>
      <summary>
        {t('developerTools')}
        <span class="muted small" id="latency">{timed && t(timed.person === me.person ? 'ownLatency' : 'otherLatency', { name: timed.person.name, time: spell(timed.took!) })}</span>
      </summary>
      <Pretend />
      <div class="log" role="log" aria-label={t('changes')} tabIndex={0}>
        <ol id="changes">
          {changes.map(({ person, presence, said, at, took }) => (
            <li key={person.user + presence.version}>
              <time>{when(at)}</time><Sign presence={presence} /><p><bdi>{person.name}</bdi> {said}</p>
              <span class="took" aria-hidden="true">{took !== undefined && spell(took)}</span>
            </li>
          ))}
        </ol>
        {!changes.length && <p class="muted">{t('noChanges')}</p>}
      </div>
    </details>
  );
}

function Pretend() {
  const { client } = useConnection();
  const { me } = useViewer();
  const sources = useMemo(() => new Sources(`rollcall.sources.${me.user}`, localStorage, (source) => client.publish(source)), []);
  const [minutes, setMinutes] = useState(30);
  const running = sources.running(useNow(CHECK_EVERY));
  const redraw = useRedraw();
  return (
    <div class="line wrap small" role="group" aria-label={t('pretend')} id="now">
      <span class="label">{t('pretend')}</span>
      {kinds.map((kind) => (
        <button key={kind} aria-pressed={kind in running} onClick={() => sources.toggle(kind, minutes * 60_000, Date.now()).then(redraw, trouble)}>{t(`pretend_${kind}`)}</button>
      ))}
      <select class="plain" aria-label={t('pretendFor')} value={minutes} onChange={(event) => setMinutes(Number(event.currentTarget.value))}>
        {Object.entries(lengths).map(([name, length]) => <option value={length}>{t(name as keyof typeof lengths)}</option>)}
      </select>
      <button class="quiet" onClick={() => sources.clear().then(redraw, trouble)}>{t('endAll')}</button>
    </div>
  );
}
