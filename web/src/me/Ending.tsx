// The choice of when a status or note ends: after a duration, or at a time.

import type { Source } from '@rollcall/sdk';
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { durations, lasting } from '@rollcall/sdk/display';
import { useConnection } from '../connection.js';
import { t } from '../language/index.js';
import { fieldValue, when } from '../language/time.js';

const HOUR = 3_600_000;
const FURTHEST = 366 * 24 * HOUR; // the node refuses a later end

export interface Ending {
  /** A choice of `durations`, 'at' for an entered `time`, 'stored' for the node's `time`, or '' for no end. */
  choice: string;
  /** The value of a `datetime-local` field, or an RFC 3339 time. */
  time: string;
}

/** Returns the start of the hour that is `hours` ahead, as the value of a field. */
export const hoursAhead = (hours: number): string => `${fieldValue(new Date(Date.now() + hours * HOUR)).slice(0, -2)}00`;

export const noEnding: Ending = { choice: '', time: '' };

/**
 * Holds the ending of a form, until a chosen time arrives. `stored` is the end that the node has. It replaces the form's
 * choice, unless it results from the form's own `send`.
 */
export function useEnding(stored?: string): [ending: Ending, set: (ending: Ending) => void, send: (source: Source) => Promise<unknown>] {
  const { client } = useConnection();
  const [ending, setEnding] = useState(noEnding);
  const sent = useRef(false);
  useLayoutEffect(() => {
    if (!stored) setEnding(noEnding);
    else if (!sent.current || ending.choice === 'stored') setEnding({ choice: 'stored', time: stored });
    sent.current = false;
  }, [stored]);
  useEffect(() => {
    const end = new Date(ending.time).getTime();
    if (ending.choice !== 'at' || !(end > Date.now())) return; // a time in the past may be half typed
    // A single long timer would be late after the computer has slept.
    const timer = setInterval(() => Date.now() >= end && setEnding(noEnding), 1000);
    return () => clearInterval(timer);
  }, [ending]);
  const send = (source: Source) => {
    sent.current = 'duration' in source;
    return client.publish(source).catch((err: Error) => {
      sent.current = false;
      throw err;
    });
  };
  return [ending, setEnding, send];
}

/** Returns the `duration` of a source. Throws if the chosen time has passed. */
export function durationOf({ choice, time }: Ending): { duration?: string } {
  if (choice !== 'at' && choice !== 'stored') return lasting(choice, Date.now());
  const seconds = Math.ceil((new Date(time).getTime() - Date.now()) / 1000);
  if (!(seconds > 0)) throw new Error(t('endHasPassed'));
  return { duration: `PT${seconds}S` };
}

/** Returns the time at which an ending arrives. Throws if that has passed. */
export function timeOf(ending: Ending): string {
  const { duration = '' } = durationOf(ending);
  if (ending.choice === 'at' || ending.choice === 'stored') return new Date(ending.time).toISOString();
  const unit = { S: 1000, M: 60_000, H: HOUR }[duration.at(-1)!]!; // each of `durations` has one unit
  return new Date(Date.now() + parseInt(duration.slice('PT'.length)) * unit).toISOString();
}

/** Says what is wrong with the value of a field for an end, if anything. */
export function endProblem(value: string): string | undefined {
  const ahead = Date.parse(value) - Date.now();
  if (Number.isNaN(ahead)) return t('fieldNoTime');
  if (ahead <= 0) return t('fieldPassed');
  if (ahead > FURTHEST) return t('fieldTooFar');
}

/** `endless` is the label of the choice without an end, if there is one. */
export function EndingSelect({ label, endless, ending, onChange }: { label: string; endless?: string; ending: Ending; onChange(ending: Ending): void }) {
  return (
    <select class="plain" aria-label={label} value={ending.choice} onChange={(event) => onChange({ choice: event.currentTarget.value, time: hoursAhead(2) })}>
      {ending.choice === 'stored' && <option value="stored">{t('untilStored', { time: when(ending.time) })}</option>}
      {endless && <option value="">{endless}</option>}
      {durations.map(([value, name]) => <option value={value}>{t(name)}</option>)}
      <option value="at">{t('untilTime')}</option>
    </select>
  );
}

/** `onDone` is called with Enter, and when the focus leaves a changed time, unless the time has a problem. */
export function EndingTime({ label, ending, onChange, onDone }: { label: string; ending: Ending; onChange(ending: Ending): void; onDone?(): void }) {
  const [state, setState] = useState<'unchanged' | 'typing' | 'checked'>('unchanged');
  const id = useId();
  if (ending.choice !== 'at') return null;
  const problem = state === 'checked' && endProblem(ending.time);
  const type = (time: string) => {
    setState('typing');
    onChange({ ...ending, time });
  };
  const finish = () => {
    setState('checked');
    if (!endProblem(ending.time)) onDone?.();
  };
  return (
    <>
      <input type="datetime-local" aria-label={label} aria-invalid={!!problem} aria-describedby={id} min={fieldValue(new Date())} value={ending.time}
        onInput={(event) => type(event.currentTarget.value)} onKeyDown={({ key }) => key === 'Enter' && finish()} onBlur={() => state === 'typing' && finish()} />
      {problem && <p id={id} class="over small" role="alert">{problem}</p>}
    </>
  );
}
