// The absences that administrators have entered for a person.

import type { StoredLeave } from '@rollcall/sdk/schedule';
import { useRef, useState } from 'preact/hooks';
import { LeaveForm } from '../../me/LeaveForm.js';
import { leaveFields, periodOf, type Period } from '../../me/periods.js';
import { Dialog } from '../../ui/Dialog.js';
import { useAction } from '../actions.js';
import { request, useAnswer } from '../api.js';
import { Answered, Panel } from '../parts.js';
import { dayText, type Entry } from './entries.js';

interface Report {
  leave: StoredLeave[];
  warnings?: string[];
}

export function Absences({ entry: { user, name, timeZone } }: { entry: Entry }) {
  const [asked, setAsked] = useState(0);
  const [open, setOpen] = useState<{ edited?: StoredLeave }>();
  const read = () => request<Report>('GET', 'leave', { user });
  const answer = useAnswer(read, [user, timeZone, asked]);
  const { problem, run } = useAction();
  const enter = useRef<HTMLButtonElement>(null);
  const refresh = () => {
    requestAnimationFrame(() => enter.current?.focus()); // the button that had the focus may be gone
    setOpen(undefined);
    setAsked((count) => count + 1);
  };
  const remove = ({ firstDay }: StoredLeave) => request('DELETE', 'leave', { user, firstDay });
  const save = async (period: Period, replaced: StoredLeave[]) => {
    const fields = leaveFields(period, timeZone, open?.edited);
    const body = new Blob([JSON.stringify(fields)], { type: 'application/json' });
    // The new absence is stored first, so that a failure in between loses nothing. It replaces one with its first day.
    await request('PUT', 'leave', { user }, { body });
    for (const old of replaced) {
      if (old.firstDay !== period.first) await remove(old);
    }
    refresh();
  };
  const item = (leave: StoredLeave) => {
    const { first, last, note } = periodOf(leave, timeZone);
    const from = dayText(first);
    return (
      <li key={leave.key}>
        <p class="grow">
          {first === last ? from : `${from} through ${dayText(last)}`} <bdi class="muted">{note}</bdi>
        </p>
        <button
          aria-haspopup="dialog"
          aria-label={`Edit the absence from ${from}`}
          onClick={() => setOpen({ edited: leave })}
        >
          Edit…
        </button>
        <button
          aria-label={`Remove the absence from ${from}`}
          onClick={() => run(() => remove(leave).finally(refresh))}
        >
          Remove
        </button>
      </li>
    );
  };
  const button = (
    <button ref={enter} aria-haspopup="dialog" onClick={() => setOpen({})}>
      Enter an absence…
    </button>
  );
  return (
    <Panel title="Absence" tools={button}>
      <Answered answer={answer}>
        {({ leave, warnings = [] }) => (
          <>
            {leave.length > 0 && <ul class="records">{leave.map(item)}</ul>}
            {warnings.map((warning) => (
              <p key={warning} class="stale">
                {warning}
              </p>
            ))}
            <p class="muted">
              {!leave.length && 'None is entered here. '}Leave that they have entered themselves is not listed.
            </p>
          </>
        )}
      </Answered>
      {problem}
      {open && (
        <Dialog id="absence" title={`${open.edited ? 'Edit' : 'Enter'} an absence of ${name}`} onClose={refresh}>
          <LeaveForm
            edited={open.edited}
            timeZone={timeZone}
            ends="lastDay"
            read={async () => (await read()).leave}
            save={save}
          >
            <p class="whole muted small">
              All colleagues see “Out of office”, the note, and the next working day as the return. So give no reason.
            </p>
          </LeaveForm>
        </Dialog>
      )}
    </Panel>
  );
}
