// The photo, phone and time zone on the user's card. Those from the directory's source cannot be changed here.

import { useEffect, useRef, useState } from 'preact/hooks';
import { useConnection, useLoaded, usePresence } from '../connection.js';
import { failureText, t } from '../language/index.js';
import { allZones, browserZone, currentName, zoneText } from '../language/zones.js';
import { Avatar } from '../ui/Avatar.js';
import { clearTrouble, trouble } from '../ui/Notices.js';
import { useViewer } from '../viewer.js';

interface Field {
  own?: string;
  provided?: string;
  /** Reports the outcome of a write. */
  save: (write: Promise<unknown>) => void;
}

export function Profile() {
  const connection = useConnection();
  const { directory } = connection;
  const { me } = useViewer();
  const { value, error } = useLoaded(() => directory.profile(), [], 'directory');
  const [status, setStatus] = useState('');
  const save: Field['save'] = (write) => {
    clearTrouble();
    setStatus(t('saving'));
    write
      .then(() => {
        connection.changed('directory');
        setStatus(t('saved'));
      })
      .catch((err: Error) => {
        setStatus('');
        trouble(err);
      });
  };
  return (
    <section id="profile">
      <div class="line">
        <h3 class="grow">{t('profile')}</h3>
        <span class="muted" aria-live="polite">
          {status}
        </span>
      </div>
      <p class="muted small">{error ? failureText(error) : t(me.listed ? 'profileHint' : 'noProfile')}</p>
      {value && me.listed && (
        <>
          <Photo own={value.own.photo} provided={value.provided.photo} save={save} />
          <div class="fields">
            <Phone own={value.own.phone} provided={value.provided.phone} save={save} />
            <Zone own={value.own.timeZone} provided={value.provided.timeZone} save={save} />
          </div>
        </>
      )}
    </section>
  );
}

function Photo({ own, provided, save }: Field) {
  const { directory } = useConnection();
  const { me } = useViewer();
  const picker = useRef<HTMLInputElement>(null);
  const upload = () => {
    const file = picker.current!.files?.[0];
    picker.current!.value = ''; // so that the same file can be chosen again
    if (file) save(directory.setPhoto(file));
  };
  return (
    <div class="profile">
      <Avatar person={me.person} presence={usePresence(me.user)} />
      <div class="line wrap">
        <input ref={picker} type="file" accept="image/*" hidden onChange={upload} />
        {provided ? (
          <p class="muted small">{t('provided')}</p>
        ) : (
          <button onClick={() => picker.current!.click()}>{t('choosePhoto')}</button>
        )}
        {own && (
          <button class="quiet" onClick={() => save(directory.setPhoto(undefined))}>
            {t('removePhoto')}
          </button>
        )}
      </div>
    </div>
  );
}

/** A value from the source. An own value behind it would show again if the source dropped its one, so it can be removed. */
function Provided({
  label,
  value,
  own,
  onRemove,
}: {
  label: string;
  value: string;
  own?: string;
  onRemove: () => void;
}) {
  return (
    <div class="provided">
      <p>{label}</p>
      <bdi class="label">{value}</bdi>
      <p class="muted small">{t('provided')}</p>
      {own && (
        <button class="inline small" onClick={onRemove}>
          {t('removeOwn', { value: own })}
        </button>
      )}
    </div>
  );
}

function Phone({ own = '', provided, save }: Field) {
  const { directory } = useConnection();
  const set = (phone: string) => save(directory.setPhone(phone));
  if (provided) return <Provided label={t('phone')} value={provided} own={own} onRemove={() => set('')} />;
  return (
    <label>
      {t('phone')}
      <input
        type="tel"
        autocomplete="work tel"
        defaultValue={own}
        onChange={(event) => set(event.currentTarget.value)}
      />
    </label>
  );
}

function Zone({ own = '', provided, save }: Field) {
  const { directory } = useConnection();
  const [chosen, choose] = useState<string>(); // undefined once a write has failed
  useEffect(() => choose((zone) => zone || undefined), [own]); // a calendar link may bring a zone after its removal
  const set = (zone: string) => {
    const write = directory.setTimeZone(zone);
    choose(zone);
    write.catch(() => choose(undefined));
    save(write);
  };
  if (provided) return <Provided label={t('ownZone')} value={zoneText(provided)} own={own} onRemove={() => set('')} />;
  const zones = new Set(['', browserZone(), ...allZones(own)]);
  return (
    <label>
      {t('ownZone')}
      <select value={chosen ?? currentName(own)} onChange={(event) => set(event.currentTarget.value)}>
        {[...zones].map((zone) => (
          <option key={zone} value={zone}>
            {zoneText(zone) || t('zoneOfHours')}
          </option>
        ))}
      </select>
    </label>
  );
}
