// Statuses and notes that are planned ahead. The node applies them, so the page need not be open.

import type { Plan } from '@rollcall/sdk/schedule';
import { useState } from 'preact/hooks';
import { useConnection, useLoaded, usePresence } from '../connection.js';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { Dialog } from '../ui/Dialog.js';
import { Icon } from '../ui/Icon.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';
import { hoursAhead } from './Ending.js';
import { choices, hasPublicEnd, type Choice } from './StatusPicker.js';

function describe({ availability, note }: Plan): string {
  const label = choices.find(([choice]) => choice === availability)?.[1];
  return [label && t(label), note].filter(Boolean).join(' · ');
}

export function Plans({ onChanged }: { onChanged(): void }) {
  const { schedule } = useConnection();
  const { value: plans = [], reload } = useLoaded(() => schedule.plans(), [usePresence(useViewer().me.user)?.version]);
  const [planning, setPlanning] = useState(false);
  const changed = () => (reload(), onChanged());
  return (
    <div class="group">
      <ul class="items" id="plans" aria-label={t('planned')}>
        {plans.map((plan) => (
          <li key={plan.id}>
            <div class="grow"><p dir="auto">{describe(plan)}</p><p class="muted small">{when(plan.start)} – {when(plan.end)}</p></div>
            <button class="quiet round" aria-label={t('cancelPlan', { plan: describe(plan) })} onClick={() => schedule.cancel(plan.id).then(changed, trouble)}><Icon name="close" /></button>
          </li>
        ))}
      </ul>
      <button aria-haspopup="dialog" onClick={() => setPlanning(true)}><Icon name="clock" />{t('planAhead')}</button>
      {planning && <PlanDialog onClose={() => (setPlanning(false), changed())} />}
    </div>
  );
}

function PlanDialog({ onClose }: { onClose(): void }) {
  const { schedule } = useConnection();
  const [id] = useState(() => crypto.getRandomValues(new Uint32Array(2)).join('-')); // crypto.randomUUID needs https
  const [start, setStart] = useState(hoursAhead(1));
  const [end, setEnd] = useState(hoursAhead(2));
  const [availability, setAvailability] = useState<Choice | undefined>('Busy');
  const [error, setError] = useState('');
  const save = async (fields: FormData) => {
    if (new Date(end) <= new Date(start)) throw new Error(t('endBeforeStart'));
    const note = String(fields.get('note')).trim() || undefined;
    await schedule.plan({ id, start: new Date(start).toISOString(), end: new Date(end).toISOString(), availability, note, showEnd: fields.has('showEnd') || undefined });
  };
  return (
    <Dialog id="plan" title={t('planAhead')} onClose={onClose}>
      <form class="fields" onSubmit={(event) => (event.preventDefault(), save(new FormData(event.currentTarget)).then(onClose, (err: Error) => setError(t('failed', { reason: err.message }))))}>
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
        <p class="whole over" role="alert">{error}</p>
        <button class="primary end">{t('save')}</button>
      </form>
    </Dialog>
  );
}
