// The user's presence history: a strip with a slider, and a list of changes, newest first. Either picks a moment.

import type { Explanation, Transition } from '@rollcall/sdk';
import { useMemo, useRef, useState } from 'preact/hooks';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { statusText } from '../people/status.js';
import { Sign } from '../ui/Avatar.js';
import { optional } from './sentences.js';

const MARGIN = 5_000; // ms of margin, because the start of the history advances while a request is in flight
const units: Record<string, number> = { D: 86_400_000, H: 3_600_000, M: 60_000, S: 1000 };

/** Converts an ISO 8601 duration, in the form that a node sends, to ms. */
function lengthOf(duration: string): number {
  return [...duration.matchAll(/([\d.]+)([DHMS])/g)].reduce((sum, [, count, unit]) => sum + Number(count) * units[unit!]!, 0);
}

/** Returns the entries that changed the status, without those that another replaced within the same millisecond. */
function changesOf(entries: Transition[]): Transition[] {
  const lasting = entries.filter(({ at }, i) => at !== entries[i + 1]?.at);
  return lasting.filter(({ availability, activity, gap }, i) => gap || availability !== lasting[i - 1]?.availability || activity !== lasting[i - 1]?.activity);
}

interface Props {
  explanation: Explanation;
  /** The picked moment, or undefined for now. */
  at?: number;
  /** Returns the text for the cause of a change. */
  causeOf?(change: Transition): string;
  onPick(at?: number): void;
}

export function Timeline({ explanation, at, causeOf = ({ kind }) => optional(`cause_${kind}`), onPick }: Props) {
  const [changes, retention] = [changesOf(explanation.history.entries), lengthOf(explanation.history.retention)];
  const ahead = useMemo(() => Date.parse(explanation.now) - Date.now(), [explanation]);
  const [oldest, setOldest] = useState(false); // the picked moment was moved up to the start of the history
  const end = useRef(0);
  if (!at) end.current = Date.parse(explanation.now); // the scale stays fixed while the user browses the past
  if (!changes.length) return <section class="past"><h3>{t('history')}</h3><p class="muted">{t(retention ? 'historyEmpty' : 'historyOff')}</p></section>;
  const [from, to] = [Math.max(Date.parse(changes[0]!.at), end.current - retention), end.current];
  const share = (time: number) => Math.min(1, Math.max(0, time - from) / Math.max(1, to - from));
  const pick = (time: number) => {
    const start = Date.now() + ahead - retention + MARGIN;
    setOldest(time < start);
    onPick(Math.round(Math.max(time, start)));
  };
  const current = at && (oldest ? changes[0] : changes.findLast((change) => Date.parse(change.at) <= at));
  return (
    <section class="past">
      <div class="line">
        <h3 class="grow" id="why-history">{t('history')}</h3>
        <button class="small" aria-pressed={!at} onClick={() => onPick()}>{t('now')}</button>
      </div>
      <div class="scale">
        <div class="strip">
          {changes.map((change, i) => {
            const next = changes[i + 1];
            const length = (next ? share(Date.parse(next.at)) : 1) - share(Date.parse(change.at));
            return <span data-availability={next?.gap ? 'PresenceUnknown' : change.availability} style={{ flexGrow: String(length) }} />;
          })}
        </div>
        <input type="range" min="0" max="1" step="any" aria-label={t('moment')} aria-valuetext={at ? when(at) : t('now')} value={at ? share(at) : 1}
          onInput={({ currentTarget: { valueAsNumber } }) => (valueAsNumber < 1 ? pick(from + valueAsNumber * (to - from)) : onPick())} />
        <p class="muted small"><span>{when(from)}</span><span>{when(to)}</span></p>
      </div>
      <div class="entries" id="why-entries" role="radiogroup" aria-labelledby="why-history">
        {changes.map((change, i) => (
          <label key={i}>
            <input type="radio" name="moment" class="unseen" checked={change === current} onChange={() => pick(Date.parse(change.at))} />
            <Sign presence={change} /><span>{statusText(change)}</span><time class="muted small" dateTime={change.at}>{when(change.at)}</time>
            <span class="muted small cause">{change.gap ? t('historyGap') : causeOf(change)}</span>
          </label>
        )).reverse()}
      </div>
    </section>
  );
}
