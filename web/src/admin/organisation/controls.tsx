// The controls of the sections' forms.

import type { ComponentChildren } from 'preact';
import { hasRole } from '../api.js';

export function Section({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <div class="card panel">
      <h1>{title}</h1>
      {children}
    </div>
  );
}

interface FieldProps {
  label: string;
  hint?: string;
  /** Why the value is refused. */
  problem?: string;
  children: ComponentChildren;
}

export function Field({ label, hint, problem, children }: FieldProps) {
  return (
    <div class="field">
      <label class="field">
        <span class="label">{label}</span>
        {children}
      </label>
      {problem && (
        <p class="refused small" role="alert">
          {problem}
        </p>
      )}
      {hint && <p class="muted small">{hint}</p>}
    </div>
  );
}

export type Option = [value: string, text: string];

interface SelectProps {
  label: string;
  hint?: string;
  options: Option[];
  value: string;
  onChange: (value: string) => void;
}

/** A value that is not among the options is added to them. */
export function Select({ label, hint, options, value, onChange }: SelectProps) {
  const all = options.some(([offered]) => offered === value) ? options : [...options, [value, value]];
  return (
    <Field label={label} hint={hint}>
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {all.map(([offered, text]) => (
          <option value={offered}>{text}</option>
        ))}
      </select>
    </Field>
  );
}

export function Tick({
  checked,
  onChange,
  children,
}: {
  checked: boolean;
  onChange: (checked: boolean) => void;
  children: ComponentChildren;
}) {
  return (
    <label class="choice">
      <input type="checkbox" checked={checked} onChange={(event) => onChange(event.currentTarget.checked)} />
      <span>{children}</span>
    </label>
  );
}

export function FileButton({
  label,
  accept,
  primary,
  onFile,
}: {
  label: string;
  accept: string;
  primary?: boolean;
  onFile: (file: File) => void;
}) {
  const take = (input: HTMLInputElement) => {
    if (input.files?.[0]) onFile(input.files[0]);
    input.value = ''; // or the same file could not be chosen again after a correction
  };
  return (
    <label class={primary ? 'button file primary' : 'button file'}>
      {label}
      <input type="file" accept={accept} onChange={(event) => take(event.currentTarget)} />
    </label>
  );
}

/** The end of a form that the role helpdesk may only read. */
export function Save({ changed, saved, busy }: { changed: boolean; saved: boolean; busy: boolean }) {
  if (!hasRole('full')) return <p class="muted">Only an administrator with full rights can change this.</p>;
  return (
    <div class="line">
      <button class="primary" aria-disabled={busy} disabled={!changed}>
        Save
      </button>
      <span class="muted" role="status">
        {changed ? 'Not saved yet.' : saved && 'Saved.'}
      </span>
    </div>
  );
}
