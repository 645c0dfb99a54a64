// The dialog that plans a status or a note, or changes a plan.

import type { Plan } from '@rollcall/sdk/schedule';
import { useState } from 'preact/hooks';
import { useConnection } from '../connection.js';
import { failureText, t } from '../language/index.js';
import { fieldValue } from '../language/time.js';
import { Dialog } from '../ui/Dialog.js';
import { endProblem, hoursAhead } from './Ending.js';
import { Field, focusProblem } from './Field.js';
import { LONGEST_NOTE } from './periods.js';
import { choices, hasPublicEnd, proposesEnd, type Choice } from './StatusPicker.js';

type Status = Pick<Plan, 'availability' | 'showEnd' | 'withoutDevice'>;

const usualStatus = (availability?: Choice): Status => ({
  availability,
  showEnd: proposesEnd(availability),
  withoutDevice: hasPublicEnd(availability),
});

interface Props {
  edited?: Plan;
  onLeave: () => void;
  onClose: () => void;
}

export function PlanDialog({ edited, onLeave, onClose }: Props) {
  const { schedule } = useConnection();
  // crypto.randomUUID needs https.
  const [id] = useState(() => edited?.id ?? crypto.getRandomValues(new Uint32Array(2)).join('-'));
  const [start, setStart] = useState(edited ? fieldValue(new Date(edited.start)) : hoursAhead(1));
  const [end, setEnd] = useState(edited ? fieldValue(new Date(edited.end)) : hoursAhead(2));
  const [status, setStatus] = useState<Status>(edited ?? usualStatus('Busy'));
  const [note, setNote] = useState(edited?.note ?? '');
  const [checked, setChecked] = useState(false);
  const [error, setError] = useState('');
  const { availability, showEnd, withoutDevice } = status;

  const noteProblem = () => {
    if (!availability && !note.trim()) return t('fieldEmptyPlan');
    if ([...note.trim()].length > LONGEST_NOTE) return t('fieldTooLong', { n: LONGEST_NOTE });
  };
  const problems = [
    Date.parse(start) > 0 ? undefined : t('fieldNoTime'),
    endProblem(end) ?? (end <= start ? t('fieldEndTooEarly') : undefined),
    noteProblem(),
  ];
  const submit = (event: Event & { currentTarget: HTMLFormElement }) => {
    event.preventDefault();
    setChecked(true);
    if (focusProblem(event.currentTarget, problems)) return;
    const times = { start: new Date(start).toISOString(), end: new Date(end).toISOString() };
    schedule
      .plan({ id, ...times, availability, showEnd, withoutDevice, note: note.trim() || undefined })
      .then(onClose, (err: Error) => setError(failureText(err)));
  };
  const shown = checked ? problems : [];
  return (
    <Dialog id="plan" title={t(edited ? 'changePlan' : 'planAhead')} onClose={onClose}>
      <form class="fields checked" noValidate onSubmit={submit}>
        <Field label={t('from')} type="datetime-local" value={start} problem={shown[0]} onChange={setStart} />
        <Field label={t('to')} type="datetime-local" value={end} problem={shown[1]} onChange={setEnd} />
        <label class="whole">
          {t('status')}
          <select
            value={availability ?? ''}
            onChange={(event) => setStatus(usualStatus((event.currentTarget.value as Choice) || undefined))}
          >
            <option value="">{t('automatic')}</option>
            {choices.map(([choice, name]) => (
              <option key={choice} value={choice}>
                {t(name)}
              </option>
            ))}
          </select>
        </label>
        <Field label={t('note')} placeholder={t('notePrompt')} value={note} problem={shown[2]} onChange={setNote} />
        {hasPublicEnd(availability) && (
          <label class="check">
            <input type="checkbox" checked={!!showEnd} onChange={() => setStatus({ ...status, showEnd: !showEnd })} />
            {t('showEnd')}
          </label>
        )}
        {availability && availability !== 'Offline' && (
          <label class="check">
            <input
              type="checkbox"
              checked={!!withoutDevice}
              onChange={() => setStatus({ ...status, withoutDevice: !withoutDevice })}
            />
            {t('keepStatus')}
          </label>
        )}
        <p class="whole over" role="alert">
          {error}
        </p>
        <div class="whole line">
          {!edited && (
            <button type="button" class="inline" onClick={onLeave}>
              {t('leaveInstead')}
            </button>
          )}
          <button class="primary end">{t('save')}</button>
        </div>
      </form>
    </Dialog>
  );
}
