// Statuses, notes and leave that are planned ahead. The node applies them, so the page need not be open.

import type { Plan } from '@rollcall/sdk/schedule';
import { useState } from 'preact/hooks';
import { useConnection, useLoaded, usePresence } from '../connection.js';
import { failureText, t } from '../language/index.js';
import { when } from '../language/time.js';
import { Dialog } from '../ui/Dialog.js';
import { Icon } from '../ui/Icon.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';
import { hoursAhead } from './Ending.js';
import { LeaveDialog, LeaveItem } from './Leave.js';
import { choices, hasPublicEnd, type Choice } from './StatusPicker.js';

function describe({ availability, note }: Plan): string {
  const label = choices.find(([choice]) => choice === availability)?.[1];
  return [label && t(label), note].filter(Boolean).join(' · ');
}

/** `published` changes with each choice that the user makes, which may end a plan. `onChanged` must change it too. */
export function Plans({ published, onChanged }: { published: number; onChanged(): void }) {
  const { schedule } = useConnection();
  const { version, backAt } = usePresence(useViewer().me.user) ?? {};
  const { value: plans = [] } = useLoaded(() => schedule.plans(), [version, published]);
  const { value: leave = [] } = useLoaded(() => schedule.leave(), [backAt, published]);
  const [dialog, setDialog] = useState<'plan' | 'leave'>();
  const close = () => (setDialog(undefined), onChanged());
  return (
    <div class="group">
      <ul class="items" id="plans" aria-label={t('planned')}>
        {leave.map((one) => <LeaveItem key={`leave ${one.key}`} leave={one} onCancelled={onChanged} />)}
        {plans.map((plan) => (
          <li key={plan.id}>
            <div class="grow"><p dir="auto">{describe(plan)}</p><p class="muted small">{when(plan.start)} – {when(plan.end)}</p></div>
            <button class="quiet round" aria-label={t('cancelPlan', { plan: describe(plan) })} onClick={() => schedule.cancel(plan.id).then(onChanged, trouble)}><Icon name="close" /></button>
          </li>
        ))}
      </ul>
      <div class="line wrap planning">
        <button aria-haspopup="dialog" onClick={() => setDialog('plan')}><Icon name="clock" />{t('planAhead')}</button>
        <button aria-haspopup="dialog" onClick={() => setDialog('leave')}><Icon name="TimeOff" />{t('enterLeave')}</button>
      </div>
      {dialog === 'plan' && <PlanDialog onLeave={() => setDialog('leave')} onClose={close} />}
      {dialog === 'leave' && <LeaveDialog onClose={close} />}
    </div>
  );
}

function PlanDialog({ onLeave, onClose }: { onLeave(): void; onClose(): void }) {
  const { schedule } = useConnection();
  const [id] = useState(() => crypto.getRandomValues(new Uint32Array(2)).join('-')); // crypto.randomUUID needs https
  const [start, setStart] = useState(hoursAhead(1));
  const [end, setEnd] = useState(hoursAhead(2));
  const [availability, setAvailability] = useState<Choice | undefined>('Busy');
  const [error, setError] = useState('');
  const save = async (fields: FormData) => {
    if (new Date(end) <= new Date(start)) throw new Error(t('endBeforeStart'));
    const note = String(fields.get('note')).trim() || undefined;
    const [showEnd, withoutDevice] = [fields.has('showEnd') || undefined, fields.has('withoutDevice') || undefined];
    await schedule.plan({ id, start: new Date(start).toISOString(), end: new Date(end).toISOString(), availability, note, showEnd, withoutDevice });
  };
  return (
    <Dialog id="plan" title={t('planAhead')} onClose={onClose}>
      <form class="fields" onSubmit={(event) => (event.preventDefault(), save(new FormData(event.currentTarget)).then(onClose, (err: Error) => setError(failureText(err))))}>
        <label>{t('from')}<input type="datetime-local" required value={start} onInput={(event) => setStart(event.currentTarget.value)} /></label>
        <label>{t('to')}<input type="datetime-local" required value={end} onInput={(event) => setEnd(event.currentTarget.value)} /></label>
        <label class="whole">
          {t('status')}
          <select value={availability ?? ''} onChange={(event) => setAvailability((event.currentTarget.value as Choice) || undefined)}>
            <option value="">{t('automatic')}</option>
            {choices.map(([choice, name]) => <option value={choice}>{t(name)}</option>)}
          </select>
        </label>
        <label class="whole">{t('note')}<input name="note" dir="auto" autocomplete="off" required={!availability} placeholder={t('notePrompt')} /></label>
        {hasPublicEnd(availability) && <label class="check"><input type="checkbox" name="showEnd" defaultChecked />{t('showEnd')}</label>}
        {availability && availability !== 'Offline' && (
          <label class="check"><input type="checkbox" name="withoutDevice" defaultChecked={availability !== 'Available'} />{t('keepStatus')}</label>
        )}
        <p class="whole over" role="alert">{error}</p>
        <div class="whole line">
          <button type="button" class="inline" onClick={onLeave}>{t('leaveInstead')}</button>
          <button class="primary end">{t('save')}</button>
        </div>
      </form>
    </Dialog>
  );
}
