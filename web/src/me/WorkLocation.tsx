// The place where the user works today.

import type { Client, Presence } from '@rollcall/sdk';
import { lasting } from '@rollcall/sdk/display';
import { useConnection, useLoaded } from '../connection.js';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { places, type Place } from '../people/roster.js';
import { placeOf } from '../people/status.js';
import { trouble } from '../ui/Notices.js';

const types = { Office: 'office', Remote: 'remote', TimeOff: 'timeOff' } as const;
const manual = { source: 'location', key: 'manual' } as const;

const chosenPlace = (presence?: Presence) => (presence?.location?.source === 'Manual' ? placeOf(presence) : undefined);

function publishPlace(client: Client, place?: Place) {
  // The duration applies to a user without working hours.
  return client.publish(
    place
      ? { ...manual, locationType: types[place], endsWithDay: true, ...lasting('today', Date.now()) }
      : { ...manual, clear: true },
  );
}

export function WorkLocation({ presence }: { presence?: Presence }) {
  const { client, schedule } = useConnection();
  const shown = placeOf(presence);
  const chosen = chosenPlace(presence);
  const read = useLoaded(async () => presence && chosen && schedule.times(presence.user), [chosen], 'account');
  const times = read.value;
  const choose = (place?: Place) => publishPlace(client, place).then(() => read.reload(), trouble);
  const ends =
    times && (times.locationUntil ? t('shownUntil', { time: when(times.locationUntil) }) : t('shownUntilChanged'));
  return (
    <div class="group" role="group" aria-labelledby="place-label">
      <span class="label" id="place-label">
        {t('workLocation')}
      </span>
      <div class="segments">
        {[undefined, ...places].map((place) => (
          <button aria-pressed={!!presence && chosen === place} onClick={() => void choose(place)}>
            {t(place ?? (shown && !chosen ? 'asUsual' : 'notSet'))}
          </button>
        ))}
      </div>
      {!shown && presence?.outOfOffice && <p class="muted small">{t('placeOnLeave')}</p>}
      {shown && (
        <p class="muted small" id="place-until">
          {chosen ? ends : t('placeShown', { place: t(shown) })}
        </p>
      )}
    </div>
  );
}
