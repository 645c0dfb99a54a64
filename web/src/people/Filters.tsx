// The live counts of a list. Each is a button that filters the list.

import { locale, t } from '../language/index.js';
import { Sign } from '../ui/Avatar.js';
import { Icon } from '../ui/Icon.js';
import { states, type Filter, type Roster, type StateName } from './roster.js';

export function Filters({ roster, filter, onChange }: { roster: Roster; filter: Filter; onChange(filter: Filter): void }) {
  const number = (count: number) => <b>{roster.loading ? '–' : count.toLocaleString(locale)}</b>;
  return (
    <div class="filters" role="group" aria-label={t('filters')}>
      {(Object.keys(states) as StateName[]).filter((state) => state !== 'PresenceUnknown' || roster.count(state) > 0 || filter.state === state).map((state) => (
        <button key={state} class={state === 'PresenceUnknown' ? 'chip' : 'chip count'} data-count={roster.count(state)} aria-pressed={filter.state === state}
          onClick={() => onChange({ ...filter, state: filter.state === state ? undefined : state })}>
          <Sign presence={{ availability: state }} />{number(roster.count(state))} {t(`are${state}`)}
        </button>
      ))}
      {(roster.count('OnLeave') > 0 || filter.state === 'OnLeave') && (
        <button class="chip" aria-pressed={filter.state === 'OnLeave'} onClick={() => onChange({ state: filter.state === 'OnLeave' ? undefined : 'OnLeave' })}>
          <Icon name="TimeOff" />{number(roster.count('OnLeave'))} {t('areOnLeave')}
        </button>
      )}
      {(['Office', 'Remote'] as const).filter((place) => roster.countAt(place) || filter.place === place).map((place) => (
        <button key={place} class="chip" aria-pressed={filter.place === place}
          onClick={() => onChange({ ...filter, place: filter.place === place ? undefined : place })}>
          <Icon name={place} />{number(roster.countAt(place))} {t(`are${place}`)}
        </button>
      ))}
    </div>
  );
}
