// The user's working hours: periods, each with its days of the week and its usual location.

import type { WorkingHours } from '@rollcall/sdk/schedule';
import { useEffect } from 'preact/hooks';
import { useConnection, useLoaded } from '../connection.js';
import { failureText, t } from '../language/index.js';
import { weekday } from '../language/time.js';
import { allZones, browserZone, currentName, zoneText } from '../language/zones.js';
import { Store, useStore } from '../store.js';
import { Icon } from '../ui/Icon.js';
import { announce, clearTrouble, trouble } from '../ui/Notices.js';

type Period = WorkingHours['periods'][number];

const days = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'] as const;
const dateOf = (index: number) => new Date(2024, 0, 1 + index); // 1 January 2024 was a Monday
const usual: Period = { days: days.slice(0, 5), start: '09:00', end: '17:00' };

const hasNoLength = ({ start, end }: Period) => start === end;

/** Proposes the working days that have no hours yet, or else the rest of the week. */
function nextPeriod(periods: Period[]): Period {
  const free = days.filter((day) => !periods.some((period) => period.days.includes(day)));
  const working = free.filter((day) => usual.days.includes(day));
  return { ...(periods[0] ?? usual), days: working.length ? working : free, location: undefined };
}

/** Returns equal texts for hours that differ only in how their days are grouped, which the node does in its own way. */
function meaningOf({ timeZone, showReturn, periods }: WorkingHours): string {
  const shifts = periods.flatMap((period) => period.days.map((day) => [day, period.start, period.end, period.location].join()));
  return shifts.length ? [currentName(timeZone ?? ''), !!showReturn, ...shifts.sort()].join() : '';
}

/** The form's content. Unsaved hours stay here while the dialog is closed. */
const draft = new Store<(WorkingHours & { saved?: boolean }) | undefined>(undefined);
let saving: Promise<unknown> | undefined;

async function leaveForm(): Promise<void> {
  await saving;
  if (draft.value?.saved) draft.set(undefined);
  else if (draft.value) announce(t('hoursUnsaved'));
}

export function Hours() {
  const { schedule } = useConnection();
  const { value: stored, error } = useLoaded(() => schedule.workingHours(), [], 'account');
  const edited = useStore(draft);
  useEffect(() => () => void leaveForm(), []);
  useEffect(() => {
    const savedElsewhere = stored && draft.value?.saved && meaningOf(draft.value) !== meaningOf(stored);
    if (savedElsewhere) draft.set(undefined);
  }, [stored]);
  const periods = (edited ?? stored)?.periods ?? [];
  const timeZone = currentName((edited ?? stored)?.timeZone || browserZone());
  // Stored hours reveal no more than the user has chosen. New ones propose to show the return.
  const showReturn = !periods.length || !!(edited ?? stored)?.showReturn;
  const edit = (changed: Period[], zone = timeZone) => {
    clearTrouble(); // on a phone the error covers the button that saves
    draft.set({ timeZone: zone, periods: changed, showReturn });
  };
  const save = () => {
    clearTrouble();
    if (periods.some((period) => !period.days.length)) return trouble({ message: t('hoursWithoutDay') });
    if (periods.some(hasNoLength)) return; // the period says so
    const hours = { timeZone, showReturn, periods };
    saving = schedule.setWorkingHours(hours).then(() => draft.set({ ...hours, saved: true }), trouble);
  };
  return (
    <section>
      <h3>{t('workingHours')}</h3>
      <p class="muted small">{error ? failureText(error) : t('workingHoursHint')}</p>
      {stored && (
        <form class="periods" onSubmit={(event) => (event.preventDefault(), save())}>
          {periods.map((period, i) => <PeriodFields period={period} onChange={(changed) => edit(changed ? periods.with(i, changed) : periods.toSpliced(i, 1))} />)}
          {periods.length > 0 && (
            <label class="check">
              <input type="checkbox" checked={showReturn} onChange={(event) => draft.set({ timeZone, periods, showReturn: event.currentTarget.checked })} />{t('showReturn')}
            </label>
          )}
          <div class="line wrap">
            <button type="button" onClick={() => edit([...periods, nextPeriod(periods)])}>{t(periods.length ? 'addHours' : 'setHours')}</button>
            {periods.length > 0 && (
              <select class="plain" aria-label={t('timeZone')} value={timeZone} onChange={(event) => edit(periods, event.currentTarget.value)}>
                {allZones(timeZone).map((zone) => <option value={zone}>{zoneText(zone)}</option>)}
              </select>
            )}
            <span class="muted end" role="status">{edited?.saved && t('saved')}</span>
            {edited && !edited.saved && <button type="button" class="quiet" onClick={() => draft.set(undefined)}>{t('discard')}</button>}
            {edited && <button class={edited.saved ? '' : 'primary'}>{t('save')}</button>}
          </div>
        </form>
      )}
    </section>
  );
}

/** `onChange` gets undefined when the period is removed. */
function PeriodFields({ period, onChange }: { period: Period; onChange(period?: Period): void }) {
  const toggle = (toggled: (typeof days)[number]) => onChange({ ...period, days: days.filter((day) => period.days.includes(day) !== (day === toggled)) });
  return (
    <div class="line wrap">
      <div class="days">
        {days.map((day, i) => <button type="button" title={weekday(dateOf(i), 'long')} aria-pressed={period.days.includes(day)} onClick={() => toggle(day)}>{weekday(dateOf(i))}</button>)}
      </div>
      <button type="button" class="quiet round" aria-label={t('removeHours')} onClick={() => onChange()}><Icon name="close" /></button>
      <input type="time" required aria-label={t('from')} value={period.start} onInput={(event) => onChange({ ...period, start: event.currentTarget.value })} />
      <input type="time" required aria-label={t('to')} value={period.end.replace('24:', '00:')} onInput={(event) => onChange({ ...period, end: event.currentTarget.value.replace('00:00', '24:00') })} />
      <select aria-label={t('usualLocation')} value={period.location ?? ''} onChange={(event) => onChange({ ...period, location: (event.currentTarget.value as Period['location']) || undefined })}>
        <option value="">{t('noLocation')}</option>
        <option value="office">{t('Office')}</option>
        <option value="remote">{t('Remote')}</option>
      </select>
      {hasNoLength(period) && <p class="over small" role="alert">{t('fieldNoHours')}</p>}
    </div>
  );
}
