// Fields that say what is wrong with their value, before anything is sent.

import type { InputHTMLAttributes } from 'preact';
import { useId } from 'preact/hooks';

type Props = Pick<InputHTMLAttributes, 'min' | 'max' | 'placeholder'> & {
  label: string;
  type?: 'date' | 'datetime-local';
  value: string;
  problem?: string;
  onChange: (value: string) => void;
};

/** Without a `type` it is a line of text across the form. */
export function Field({ label, type, problem, onChange, ...input }: Props) {
  const id = useId();
  return (
    <div class={`field ${type ?? 'whole'}`}>
      <label>
        {label}
        <input
          {...input}
          {...(type ? { type } : { type: 'text' })}
          dir="auto"
          autocomplete="off"
          aria-invalid={!!problem}
          aria-describedby={id}
          onInput={(event) => onChange(event.currentTarget.value)}
        />
      </label>
      <p id={id} class="over small" role={problem ? 'alert' : undefined}>
        {problem}
      </p>
    </div>
  );
}

/** Moves the focus to the first field with a problem, and reports whether there is one. They are in the form's order. */
export function focusProblem(form: HTMLFormElement, problems: (string | undefined)[]): boolean {
  const index = problems.findIndex(Boolean);
  form.querySelectorAll<HTMLElement>('.field input')[index]?.focus();
  return index >= 0;
}
