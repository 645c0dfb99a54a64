// Asks for consent where presence is opt-in, and says why everybody is unknown where hiding is mutual.

import { useEffect } from 'preact/hooks';
import { usePresence } from '../connection.js';
import { t } from '../language/index.js';
import { useStore } from '../store.js';
import { useViewer } from '../viewer.js';

export function PrivacyBanner() {
  const viewer = useViewer();
  const { me, privacy } = viewer;
  const settings = useStore(privacy);
  const own = usePresence(me.user);
  useEffect(() => void privacy.refresh(), [own?.availability]); // hiding also ends with time
  const asking = settings?.optIn && !settings.agreed;
  if (!asking && !settings?.seesNobody) return null;
  return (
    <div class="stale banner" id="privacy-banner">
      <p>{asking ? <><b>{t(settings.mutualHiding ? 'optInMutual' : 'optInQuestion')}</b> {t('optInWithdraw')}</> : t('seesNobody')}</p>
      {asking && <button class="primary" onClick={() => viewer.setPrivacy({ agreed: true })}>{t('shareStatus')}</button>}
    </div>
  );
}
