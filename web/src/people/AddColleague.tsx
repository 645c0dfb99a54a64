// Adds a favourite whom a search cannot find, because the directory is off or they belong to another organisation.

import { useEffect, useState } from 'preact/hooks';
import { server, useConnection } from '../connection.js';
import { t } from '../language/index.js';
import { fragment, route } from '../route.js';
import { useStore } from '../store.js';
import { Copyable } from '../ui/Controls.js';
import { trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';

export function AddColleague() {
  const { client } = useConnection();
  const viewer = useViewer();
  const { me, contacts } = viewer;
  const address = useStore(route);
  const [id, setId] = useState('');
  const [name, setName] = useState('');
  // A colleague's link only fills in the form, so that opening a link changes nothing.
  useEffect(() => {
    setId(address.get('add') ?? '');
    setName(address.get('name') ?? '');
  }, [address]);
  const add = async () => {
    const [{ user } = { user: id }] = await client.api.ids([id.trim()]);
    await viewer.star(user, true);
    contacts.label(user, name.trim() || id.trim()); // only a favourite keeps a label
    setId('');
    setName('');
  };
  return (
    <details class="foot" open={!me.directory || address.has('add')}>
      <summary>{t(me.directory ? 'addUnlisted' : 'addColleague')}</summary>
      <form class="fields" onSubmit={(event) => (event.preventDefault(), add().catch(trouble))}>
        <label>{t('signInName')}<input required autocomplete="off" value={id} onInput={(event) => setId(event.currentTarget.value)} /></label>
        <label>{t('shownAs')}<input autocomplete="off" maxLength={100} value={name} onInput={(event) => setName(event.currentTarget.value)} /></label>
        <button>{t('add')}</button>
      </form>
      <p class="muted small">{t('ownLinkHint')}</p>
      <Copyable label={t('ownLink')} text={server + fragment({ add: `${me.tenant}/${me.user}`, name: me.person.name })} />
    </details>
  );
}
