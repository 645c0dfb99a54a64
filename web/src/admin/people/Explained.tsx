// Why a person is shown as they are, now or at a past moment, and what a colleague sees of it.

import type { ExplainedSource, Explanation } from '@rollcall/sdk';
import { useEffect, useRef, useState } from 'preact/hooks';
import { t } from '../../language/index.js';
import { fieldValue, when } from '../../language/time.js';
import { typingEnded } from '../../people/roster.js';
import { statusText } from '../../people/status.js';
import { Sign } from '../../ui/Avatar.js';
import { optional, sourceName, sourceSays, summary } from '../../why/sentences.js';
import { Timeline } from '../../why/Timeline.js';
import { inWords, request, useAnswer } from '../api.js';
import { Tick } from '../organisation/controls.js';
import { Panel, Problem } from '../parts.js';
import type { Person } from '../reports.js';
import { personName, search } from './names.js';

interface Explaining {
  explanation: Explanation;
  past: boolean;
  viewer?: Person;
}

async function findViewer(text: string): Promise<Person> {
  const { total, people } = await search(text);
  if (total === 1) return people[0]!;
  throw new Error(total ? `${total} people match “${text}”. Type the full name, the mail address or the id.` : `Nobody matches “${text}”.`);
}

/** `asked` changes when the explanation is to be read again. */
export function Explained({ user, asked }: { user: string; asked: number }) {
  const [at, setAt] = useState<number>(); // undefined means now
  const [viewerText, setViewerText] = useState('');
  const { value, error, waiting } = useAnswer<Explaining>(async (signal) => {
    if (at) await typingEnded(signal); // dragging the slider sends one request
    const viewer = viewerText ? await findViewer(viewerText) : undefined;
    const query = { user, viewer: viewer?.user, at: at && new Date(at).toISOString(), tz: Intl.DateTimeFormat().resolvedOptions().timeZone };
    return { explanation: await request<Explanation>('GET', 'explain', query), past: !!at, viewer };
  }, [at, viewerText, asked], { once: true });
  const [exact, setExact] = useState(false); // the node's own sentences have keys and the API's names
  const history = useRef<Explanation | undefined>(undefined); // outlasts a refused question, so that another moment can be picked
  history.current = value?.explanation ?? history.current;
  return (
    <Panel title="Why this status" tools={<Tick checked={exact} onChange={setExact}>Technical details</Tick>}>
      <div class="explained" aria-busy={waiting}>
        <div class="answer">
          <Sign presence={value?.explanation.presence} />
          <div id="why-summary" aria-live="polite">
            <p>{value ? summary(value.explanation, value.past) : error ? 'There is no explanation.' : t('asking')}</p>
            {value && exact && <p class="muted exact">{value.explanation.summary}</p>}
          </div>
        </div>
        <div class="reasons">
          {error && <Problem>{inWords(error)}</Problem>}
          {value && <Reasons {...value} exact={exact} />}
          <Question at={at} viewer={viewerText} onAsk={(at, viewer) => (setAt(at), setViewerText(viewer))} />
        </div>
        {history.current && <Timeline explanation={history.current} at={at} causeOf={exact ? ({ cause }) => cause : undefined} onPick={setAt} />}
      </div>
    </Panel>
  );
}

function Question({ at, viewer, onAsk }: { at?: number; viewer: string; onAsk(at: number | undefined, viewer: string): void }) {
  const shown = at ? fieldValue(new Date(at)) : '';
  const [moment, setMoment] = useState(shown);
  const [name, setName] = useState(viewer);
  useEffect(() => setMoment(shown), [shown]);
  const submit = (event: Event) => {
    event.preventDefault();
    // The field has no seconds, so a moment from the history is kept unless the field was changed.
    onAsk(moment === shown ? at : moment ? new Date(moment).getTime() : undefined, name.trim());
  };
  return (
    <form class="fields" onSubmit={submit}>
      <label>At a past time<input type="datetime-local" value={moment} onInput={(event) => setMoment(event.currentTarget.value)} /></label>
      <label>As seen by<input placeholder="A colleague’s name, mail or id" value={name} onInput={(event) => setName(event.currentTarget.value)} /></label>
      <button>Explain</button>
    </form>
  );
}

/** Returns what a source has published, and its end. Anything but a status is in the node's own words. */
function said({ until, ...source }: ExplainedSource): string {
  return [sourceSays(source) || source.said, until && t('until', { time: when(until) })].filter(Boolean).join(', ');
}

function Reasons({ explanation: { next, viewer: view, warnings, sources }, past, viewer, exact }: Explaining & { exact: boolean }) {
  return (
    <>
      {warnings.map((warning) => <p class="stale">{warning}</p>)}
      {viewer && view && (
        <div id="why-view">
          <p class="label"><Sign presence={view.presence} /> {t('viewerSees', { name: personName(viewer), status: statusText(view.presence) })}</p>
          <p class="muted sentence">{exact ? view.reason : optional(`view_${view.rule}`)}</p>
        </div>
      )}
      {sources.length > 0 && (
        <div>
          <h3>{t('whatCounts')}</h3>
          <ul class="sources">
            {sources.map((source) => (
              <li data-outcome={source.outcome}>
                <div>
                  <p><span class="label">{sourceName(source, undefined)}</span> {said(source)}</p>
                  {exact && <p class="muted small sentence">{source.reason} ({source.name})</p>}
                </div>
                <span class="outcome">{optional(`outcome_${source.outcome}`) || 'Ended'}</span>
              </li>
            ))}
          </ul>
        </div>
      )}
      <div>
        <h3>{t(past ? 'whatFollowed' : 'whatNext')}</h3>
        {next
          ? <p><Sign presence={next} /> {t('statusAt', { status: statusText(next), time: when(next.at) })} {exact && <span class="muted">({next.cause})</span>}</p>
          : <p>{t(past ? 'nothingFollowed' : 'nothingNext')}</p>}
      </div>
    </>
  );
}
