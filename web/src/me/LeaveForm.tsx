// The form that enters or changes leave, on the page and on the admin page. It asks about unlikely days and overlaps.

import type { StoredLeave, WorkingHours } from '@rollcall/sdk/schedule';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { daysAfter, daysBetween, isDay, todayIn } from '../language/days.js';
import { failureText, t } from '../language/index.js';
import { Field, focusProblem } from './Field.js';
import { combined, dayName, LONGEST_NOTE, overlap, periodOf, workingDayAfter, type Period } from './periods.js';

const FURTHEST = 364; // days from today to the last day; the node refuses a later end
const EARLIEST = '2000-01-01';
// Leave beyond these is rarer than a wrong year.
const USUAL_DELAY = 7; // days from the first day to its entry
const USUAL_LENGTH = 60; // days

interface Props {
  edited?: StoredLeave;
  timeZone?: string;
  /** Whether the form asks for the day of return, or for the last day. */
  ends: 'backOn' | 'lastDay';
  hours?: WorkingHours;
  /** Reads the stored leave, which may have changed while the form was open. */
  read: () => Promise<StoredLeave[]>;
  /** Stores the period in place of `replaced`, which includes `edited`. */
  save: (period: Period, replaced: StoredLeave[]) => Promise<unknown>;
  children: ComponentChildren;
}

/** What the person must decide before the leave is saved. */
interface Question {
  lines: string[];
  answers: [label: string, act: () => Promise<unknown>][];
}

const rangeText = ({ first, last }: Period) =>
  first === last ? dayName(first) : t('daysThrough', { first: dayName(first), last: dayName(last) });

/** Returns what speaks for a wrong year in the days that differ from `was`. */
function doubtAbout({ first, last }: Period, today: string, was?: Period): string | undefined {
  const [delay, length] = [daysBetween(first, today), daysBetween(first, last) + 1];
  if (first !== was?.first && delay > USUAL_DELAY) return t('leaveLongAgo', { day: dayName(first), n: delay });
  if ((first !== was?.first || last !== was.last) && length > USUAL_LENGTH)
    return t('leaveVeryLong', { days: rangeText({ first, last, note: '' }), n: length });
}

export function LeaveForm({ edited, timeZone, ends, hours, read, save, children }: Props) {
  const today = todayIn(timeZone);
  const was = edited && periodOf(edited, timeZone);
  const [typed, setTyped] = useState<{ first?: string; end?: string; note?: string }>({});
  const [checked, setChecked] = useState(false);
  const [question, setQuestion] = useState<Question>();
  const [error, setError] = useState('');
  const busy = useRef(false);
  const form = useRef<HTMLFormElement>(null);

  const first = typed.first ?? was?.first ?? today;
  const note = typed.note ?? was?.note ?? '';
  const usualLast = was?.last ?? (isDay(first) && first > today ? first : today);
  const shift = ends === 'backOn' ? 1 : 0;
  const end = typed.end ?? (shift ? workingDayAfter(usualLast, hours) : usualLast);
  const last = typed.end === undefined ? usualLast : isDay(end) ? daysAfter(end, -shift) : '';
  const latest = daysAfter(today, FURTHEST);
  const period = { first, last, note: note.trim() };

  const endProblem = () => {
    if (!last) return t('fieldNoDay');
    if (last < today) return t('fieldPassed');
    if (last > latest) return t('fieldTooFar');
    if (isDay(first) && last < first) return t(shift ? 'fieldBackTooEarly' : 'fieldLastTooEarly');
  };
  const problems = [
    !isDay(first) || first < EARLIEST ? t('fieldNoDay') : undefined,
    endProblem(),
    [...period.note].length > LONGEST_NOTE ? t('fieldTooLong', { n: LONGEST_NOTE }) : undefined,
  ];

  const change = (fields: typeof typed) => {
    setTyped({ ...typed, ...fields });
    setQuestion(undefined);
  };
  const run = (act: () => Promise<unknown>) => {
    if (busy.current) return;
    busy.current = true;
    setError('');
    act()
      .catch((err: Error) => setError(failureText(err)))
      .finally(() => (busy.current = false));
  };
  const settleOverlaps = async () => {
    const own = edited ? [edited] : [];
    const moved = first !== was?.first || last !== was.last;
    const others = (await read()).filter(
      (leave) => moved && leave.key !== edited?.key && overlap(period, periodOf(leave, timeZone)),
    );
    if (!others.length) return save(period, own);
    const stored = others.map((leave) => periodOf(leave, timeZone));
    const both = combined([period, ...stored]);
    const answer = (name: 'leaveReplace' | 'leaveCombine', result: Period): Question['answers'][number] => [
      t(name, { days: rangeText(result) }),
      () => save(result, [...own, ...others]),
    ];
    const answers = [answer('leaveReplace', { ...period, note: period.note || both.note })];
    if (both.first !== first || both.last !== last) answers.push(answer('leaveCombine', both));
    const lines = stored.map((other) => [rangeText(other), other.note].filter(Boolean).join(' · '));
    setQuestion({ lines: [t('leaveOverlaps'), ...lines], answers });
  };
  const submit = (event: Event) => {
    event.preventDefault();
    setChecked(true);
    if (focusProblem(form.current!, problems)) return;
    const doubt = doubtAbout(period, today, was);
    if (doubt) setQuestion({ lines: [doubt], answers: [[t('daysAreRight'), settleOverlaps]] });
    else run(settleOverlaps);
  };
  const correct = () => {
    setQuestion(undefined);
    form.current!.querySelector('input')!.focus();
  };

  const [firstProblem, lastProblem, noteProblem] = checked ? problems : [];
  const back = shift && !problems[1] ? workingDayAfter(last, hours) : end;
  return (
    <form ref={form} class="fields checked" noValidate onSubmit={submit}>
      <Field
        label={t('firstDay')}
        type="date"
        max={latest}
        value={first}
        problem={firstProblem}
        onChange={(value) => change({ first: value })}
      />
      <Field
        label={t(ends)}
        type="date"
        min={daysAfter(today, shift)}
        max={daysAfter(latest, shift)}
        value={end}
        problem={lastProblem}
        onChange={(value) => change({ end: value })}
      />
      {back !== end && <p class="whole small">{t('backOnDayOff', { day: dayName(back) })}</p>}
      <Field
        label={t('leaveNote')}
        placeholder={t('leavePrompt')}
        value={note}
        problem={noteProblem}
        onChange={(value) => change({ note: value })}
      />
      {!question && children}
      <p class="whole over" role="alert">
        {error}
      </p>
      {question ? (
        <Asking question={question} onAnswer={run} onCorrect={correct} />
      ) : (
        <button class="primary end">{t('save')}</button>
      )}
    </form>
  );
}

interface AskingProps {
  question: Question;
  onAnswer: (act: () => Promise<unknown>) => void;
  onCorrect: () => void;
}

function Asking({ question, onAnswer, onCorrect }: AskingProps) {
  const ref = useRef<HTMLDivElement>(null);
  // No button gets the focus, so that a second Enter decides nothing.
  useLayoutEffect(() => ref.current!.focus(), [question]);
  return (
    <div ref={ref} class="whole hint question" role="group" aria-labelledby="leave-question" tabIndex={-1}>
      <div id="leave-question">
        {question.lines.map((line) => (
          <p key={line}>{line}</p>
        ))}
      </div>
      {question.answers.map(([label, act]) => (
        <button key={label} type="button" onClick={() => onAnswer(act)}>
          {label}
        </button>
      ))}
      <button type="button" class="quiet" onClick={onCorrect}>
        {t('correctDays')}
      </button>
    </div>
  );
}
