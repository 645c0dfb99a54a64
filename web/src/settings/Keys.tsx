// The user's personal keys, for a lamp or a script. A key's secret is shown once.

import { useState } from 'preact/hooks';
import { useConnection, useLoaded } from '../connection.js';
import { failureText, t } from '../language/index.js';
import { when } from '../language/time.js';
import { Copyable } from '../ui/Controls.js';
import { trouble } from '../ui/Notices.js';

const PATH = '/v1/me/keys';

interface Key {
  id: string;
  name: string;
  scopes: string[];
  expires?: string;
  lastUsed?: string;
}

function facts({ scopes, lastUsed, expires }: Key): string {
  return [
    t(scopes.includes('Presence.ReadWrite') ? 'keyWrites' : 'keyReads'),
    lastUsed ? t('keyUsed', { time: when(lastUsed) }) : t('keyUnused'),
    expires && t('until', { time: when(expires) }),
  ].filter(Boolean).join(' · ');
}

export function Keys() {
  const { api } = useConnection().client;
  const { value, error, reload } = useLoaded(() => api.call<{ keys: Key[] }>('GET', PATH), []);
  const [created, setCreated] = useState<Key & { secret: string }>();
  const create = async (form: HTMLFormElement) => {
    const fields = new FormData(form);
    setCreated(await api.call<typeof created>('POST', PATH, { name: fields.get('name'), readOnly: fields.has('readOnly') }));
    form.reset();
  };
  const keys = value?.keys ?? [];
  return (
    <section>
      <h3>{t('keys')}</h3>
      <p class="muted small">{error ? failureText(error) : t('keysHint')}</p>
      <ul class="items" id="keys">
        {keys.map((key) => (
          <li key={key.id}>
            <p class="grow"><bdi class="label">{key.name}</bdi> <span class="muted small">{facts(key)}</span></p>
            <button class="small" aria-label={t('revokeKey', { name: key.name })} onClick={() => api.call('DELETE', `${PATH}/${key.id}`).then(reload, trouble)}>{t('revoke')}</button>
          </li>
        ))}
      </ul>
      {created && keys.some(({ id }) => id === created.id) && (
        <div class="secret"><p role="status">{t('keyShownOnce')}</p><Copyable label={t('newKey')} text={created.secret} /></div>
      )}
      <form class="fields" onSubmit={(event) => (event.preventDefault(), create(event.currentTarget).then(reload, trouble))}>
        <label>{t('keyName')}<input name="name" required maxLength={60} autocomplete="off" /></label>
        <label class="check"><input type="checkbox" name="readOnly" />{t('readOnly')}</label>
        <button>{t('createKey')}</button>
      </form>
    </section>
  );
}
