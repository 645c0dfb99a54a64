// The user's time zone, in which the days of their leave and calendars begin.

import { useConnection } from '../connection.js';
import { t } from '../language/index.js';
import { browserZone, zoneText } from '../language/zones.js';
import { mention } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';

/**
 * Returns a function that gives a user without a time zone that of their working hours or else of the browser, and tells
 * them. It stores none for a user who hides their local time or has no directory entry. It resolves to the user's zone.
 */
export function useEnsureZone(): () => Promise<string | undefined> {
  const connection = useConnection();
  const { directory, schedule } = connection;
  const { self } = useViewer();
  const ensure = async () => {
    self.set(await directory.me()); // another device may have set a zone
    if (!self.value.listed || self.value.person.timeZone) return;
    const hours = await schedule.workingHours();
    if (hours.periods.length && !hours.showReturn) return;
    const timeZone = hours.timeZone || browserZone();
    await directory.setTimeZone(timeZone);
    self.set({ ...self.value, person: { ...self.value.person, timeZone } });
    connection.changed('directory');
    mention(t('zoneStored', { zone: zoneText(timeZone) }));
  };
  return async () => {
    await ensure().catch(() => {}); // leave and links work without a zone
    return self.value.person.timeZone;
  };
}
