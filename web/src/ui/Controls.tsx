// Controls that several parts of the page use.

import { useId, useState } from 'preact/hooks';
import { t } from '../language/index.js';
import { trouble } from './Notices.js';

export function Switch({ label, hint, checked, onChange }: { label: string; hint?: string; checked: boolean; onChange(checked: boolean): void }) {
  const id = useId();
  return (
    <div class="switch">
      <label for={id}>{label}</label>
      <button id={id} type="button" role="switch" aria-checked={checked} aria-describedby={hint && `${id}-hint`} onClick={() => onChange(!checked)} />
      {hint && <p class="muted small" id={`${id}-hint`}>{hint}</p>}
    </div>
  );
}

/** A text to copy. It is selectable too, because pages on plain http have no clipboard. */
export function Copyable({ label, text }: { label: string; text: string }) {
  const [copied, setCopied] = useState('');
  return (
    <div class="line">
      <input class="grow code" readOnly aria-label={label} value={text} onFocus={(event) => event.currentTarget.select()} />
      {navigator.clipboard && (
        <button type="button" onClick={() => navigator.clipboard.writeText(text).then(() => setCopied(text), trouble)}>{t(copied === text ? 'copied' : 'copy')}</button>
      )}
    </div>
  );
}
