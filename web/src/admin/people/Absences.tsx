// The absences that administrators have entered for a person.

import { useState } from 'preact/hooks';
import { daysAfter, leaveTimes, todayIn } from '../../language/days.js';
import { ConfirmButton, useAction } from '../actions.js';
import { request, useAnswer } from '../api.js';
import { Answered, Panel } from '../parts.js';
import { dayText, type Entry } from './entries.js';

interface Absence {
  firstDay: string;
  lastDay?: string;
  end: string;
  note?: string;
}

export function Absences({ entry: { user, name, timeZone } }: { entry: Entry }) {
  const [asked, setAsked] = useState(0);
  const refresh = () => setAsked(asked + 1);
  const answer = useAnswer(() => request<{ leave: Absence[] }>('GET', 'leave', { user }), [asked]);
  const { problem, run } = useAction();
  const today = todayIn(timeZone);
  const enter = (form: FormData) => {
    const { firstDay, lastDay, note } = Object.fromEntries(form) as Record<'firstDay' | 'lastDay' | 'note', string>;
    if (lastDay < firstDay) throw new Error('The last day is before the first.');
    const body = new Blob([JSON.stringify({ ...leaveTimes(firstDay, lastDay, timeZone), note })], {
      type: 'application/json',
    });
    return request('PUT', 'leave', { user }, { body });
  };
  const button = (
    <ConfirmButton
      harmless
      label="Enter an absence"
      title={`Enter an absence of ${name}`}
      verb="Save"
      act={enter}
      onEnd={refresh}
    >
      <div class="fields">
        <label>
          First day
          <input name="firstDay" type="date" required defaultValue={today} />
        </label>
        <label>
          Last day
          <input name="lastDay" type="date" required min={today} max={daysAfter(today, 364)} defaultValue={today} />
        </label>
        <label class="whole">
          Note for colleagues (optional)
          <input name="note" autocomplete="off" placeholder="Whom to ask meanwhile" />
        </label>
      </div>
      <p class="muted small">All colleagues see “Out of office”, the return and the note. So give no reason.</p>
    </ConfirmButton>
  );
  return (
    <Panel title="Absence" tools={button}>
      <Answered answer={answer}>
        {({ leave }) =>
          leave.length ? (
            <ul class="records">
              {leave.map(({ firstDay, lastDay, end, note }) => (
                <li key={firstDay}>
                  <p class="grow">
                    {dayText(firstDay)} through {dayText(lastDay ?? end)} <bdi class="muted">{note}</bdi>
                  </p>
                  <button
                    aria-label={`Remove the absence from ${dayText(firstDay)}`}
                    onClick={() => run(() => request('DELETE', 'leave', { user, firstDay }).finally(refresh))}
                  >
                    Remove
                  </button>
                </li>
              ))}
            </ul>
          ) : (
            <p class="muted">None is entered here. Leave that they have entered themselves is not listed.</p>
          )
        }
      </Answered>
      {problem}
    </Panel>
  );
}
