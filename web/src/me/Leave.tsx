// The user's leave: the list of it, and the dialog that enters it.

import type { StoredLeave } from '@rollcall/sdk/schedule';
import { useState } from 'preact/hooks';
import { useConnection } from '../connection.js';
import { daysAfter, leaveTimes, todayIn } from '../language/days.js';
import { failureText, t } from '../language/index.js';
import { dayOrTime, returnText } from '../people/status.js';
import { Dialog } from '../ui/Dialog.js';
import { Icon } from '../ui/Icon.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';
import { useEnsureZone } from './zone.js';

const FURTHEST = 365; // days from today; the node refuses a later end

function weekdayAfter(day: string): string {
  const weekday = new Date(day).getUTCDay();
  return daysAfter(day, weekday < 5 ? 1 : 8 - weekday);
}

export function LeaveItem({
  leave: { key, start, end, firstDay, lastDay, note },
  onCancelled,
}: {
  leave: StoredLeave;
  onCancelled: () => void;
}) {
  const { client } = useConnection();
  const { timeZone } = useViewer().me.person;
  const cancel = async () => {
    await client.publish({ source: 'leave', key, clear: true });
    onCancelled();
  };
  const title = t('leaveFrom', { day: dayOrTime(start, timeZone, firstDay) });
  return (
    <li>
      <div class="grow">
        <p>{title}</p>
        <p class="muted small">
          {returnText(end, timeZone, lastDay && daysAfter(lastDay, 1))}
          {note && (
            <>
              {' '}
              · <bdi>{note}</bdi>
            </>
          )}
        </p>
      </div>
      <button
        class="quiet round"
        aria-label={t('cancelPlan', { plan: title })}
        onClick={() => void cancel().catch(trouble)}
      >
        <Icon name="close" />
      </button>
    </li>
  );
}

export function LeaveDialog({ onClose }: { onClose: () => void }) {
  const { client } = useConnection();
  const ensureZone = useEnsureZone();
  const today = todayIn(useViewer().me.person.timeZone);
  const latest = daysAfter(today, FURTHEST);
  const [first, setFirst] = useState(today);
  const [back, setBack] = useState(weekdayAfter(today));
  const [note, setNote] = useState('');
  const [error, setError] = useState('');
  const changeFirst = ({ value, validity }: HTMLInputElement) => {
    setFirst(value);
    if (validity.valid && value >= back) setBack(weekdayAfter(value));
  };
  const save = async () => {
    if (back <= first) throw new Error(t('endBeforeStart'));
    const zone = await ensureZone();
    // The first day is the key, so leave that is entered again is corrected.
    await client.publish({
      source: 'leave',
      key: first,
      ...leaveTimes(first, daysAfter(back, -1), zone),
      note: note.trim(),
    });
  };
  const submit = (event: Event) => {
    event.preventDefault();
    save().then(onClose, (err: Error) => setError(failureText(err)));
  };
  return (
    <Dialog id="leave" title={t('enterLeave')} onClose={onClose}>
      <form class="fields" onSubmit={submit}>
        <label>
          {t('firstDay')}
          <input
            type="date"
            required
            max={latest}
            value={first}
            onInput={(event) => changeFirst(event.currentTarget)}
          />
        </label>
        <label>
          {t('backOn')}
          <input
            type="date"
            required
            min={daysAfter(today, 1)}
            max={latest}
            value={back}
            onInput={(event) => setBack(event.currentTarget.value)}
          />
        </label>
        <label class="whole">
          {t('note')}
          <input
            dir="auto"
            autocomplete="off"
            placeholder={t('leavePrompt')}
            value={note}
            onInput={(event) => setNote(event.currentTarget.value)}
          />
        </label>
        <p class="whole muted small">{t('leaveHint')}</p>
        <p class="whole over" role="alert">
          {error}
        </p>
        <button class="primary end">{t('save')}</button>
      </form>
    </Dialog>
  );
}
