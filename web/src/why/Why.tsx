// The dialog that explains the user's presence, now or at a past moment, and what another person sees of it.

import type { Explanation } from '@rollcall/sdk';
import type { Person } from '@rollcall/sdk/directory';
import { useState } from 'preact/hooks';
import { useConnection, useLoaded, usePresence } from '../connection.js';
import { failureText, t } from '../language/index.js';
import { when } from '../language/time.js';
import { useEntry } from '../people/Card.js';
import { typingEnded } from '../people/roster.js';
import { statusText } from '../people/status.js';
import { Sign } from '../ui/Avatar.js';
import { Dialog } from '../ui/Dialog.js';
import { useViewer } from '../viewer.js';
import { BugReport } from './BugReport.js';
import type { Recorder } from './report.js';
import { optional, ownSourceName, sourceSays, summary } from './sentences.js';
import { Timeline } from './Timeline.js';

export function Why({ viewer: given, recorder, onClose }: { viewer?: Person; recorder: Recorder; onClose(): void }) {
  const { me } = useViewer();
  const viewer = useEntry(given, me.directory, onClose) ?? given;
  const { client } = useConnection();
  const [at, setAt] = useState<number>(); // undefined means now
  const [reporting, setReporting] = useState(false);
  const own = usePresence(useViewer().me.user);
  const { value, error } = useLoaded(async (signal) => {
    if (at) await typingEnded(signal); // holding down a key stays below the node's rate limit
    return { past: !!at, explanation: await client.api.explain({ at: at ? new Date(at) : undefined, viewer: viewer?.user }) };
  }, [at, at ?? own?.version], 'account');
  const explanation = value?.explanation;
  const report = <button class="quiet small" aria-haspopup="dialog" onClick={() => setReporting(true)}>{t('bugReport')}</button>;
  return (
    <>
      <Dialog id="why" title={t('whyTitle')} tools={report} onClose={onClose}>
        <div class="answer">
          <Sign presence={explanation?.presence} />
          <p id="why-summary" aria-live="polite">{error ? failureText(error) : value ? summary(value.explanation, value.past, me.person.timeZone) : t('asking')}</p>
        </div>
        {value && <Reasons {...value} viewer={viewer} />}
        {explanation && <Timeline explanation={explanation} at={at} onPick={setAt} />}
      </Dialog>
      {reporting && <BugReport recorder={recorder} onClose={() => setReporting(false)} />}
    </>
  );
}

function Reasons({ explanation, past, viewer }: { explanation: Explanation; past: boolean; viewer?: Person }) {
  const { endpoint } = useConnection().client.state;
  const { next, viewer: view, stale } = explanation;
  const sources = explanation.sources.filter(({ outcome }) => outcome !== 'ended');
  return (
    <div class="reasons">
      {stale && <p class="stale">{t('mayBeOld')}</p>}
      {viewer && view && (
        <p id="why-view">
          <Sign presence={view.presence} /> {t('viewerSees', { name: viewer.name, status: statusText(view.presence) })} {optional(`view_${view.rule}`)}
        </p>
      )}
      <section>
        <h3>{t(past ? 'whatFollowed' : 'whatNext')}</h3>
        <p id="why-next">{next ? <><Sign presence={next} /> {t('statusAt', { status: statusText(next), time: when(next.at) })}</> : t(past ? 'nothingFollowed' : 'nothingNext')}</p>
      </section>
      {sources.length > 0 && (
        <section>
          <h3>{t('whatCounts')}</h3>
          <ul class="sources">
            {sources.map((source) => (
              <li data-outcome={source.outcome}>
                <p><span class="label">{ownSourceName(source, endpoint)}</span> <span class="muted">{sourceSays(source)}</span></p>
                <span class="outcome">{optional(`outcome_${source.outcome}`)}</span>
              </li>
            ))}
          </ul>
        </section>
      )}
      <Details explanation={explanation} />
    </div>
  );
}

function Details({ explanation: { summary, user, node, sources, viewer, warnings, history } }: { explanation: Explanation }) {
  const lines = [
    summary, ...warnings, viewer?.reason, `User ${user}, from node ${node}`,
    ...sources.map(({ name, by, said, outcome, reason, node }) => `${name}${by ? ` (API key ${by})` : ''}: ${said} (${outcome}: ${reason})${node ? `, through ${node}` : ''}`),
    ...history.entries.map(({ at, cause }) => `${when(at)} ${cause}`).reverse(),
  ];
  return (
    <details id="why-details">
      <summary>{t('details')}</summary>
      <ul class="code muted" lang="en">{lines.map((line) => line && <li>{line}</li>)}</ul>
    </details>
  );
}
