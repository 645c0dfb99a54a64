// The choice of rows that are left out, such as those of guests and meeting rooms.

import { useState } from 'preact/hooks';
import { Field, Select, type Option } from '../controls.js';
import type { StepProps } from './requests.js';
import { flagLabels } from './wording.js';

export function Skip({ preview: { headers = [] }, choices: { skip = [] }, choose }: StepProps) {
  const [header, setHeader] = useState('');
  const [value, setValue] = useState('');
  const add = () => {
    choose({ skip: [...new Set([...skip, `${header}=${value}`])], onlyGroup: undefined });
    setValue('');
  };
  return (
    <details open={skip.length > 0 || undefined}>
      <summary>{flagLabels.skip}</summary>
      <div class="stack">
        {skip.map((rule) => (
          <p key={rule} class="line">
            <span class="grow">
              Left out: <bdi>{rule.replace('=', ' is “')}</bdi>”
            </span>
            <button type="button" onClick={() => choose({ skip: skip.filter((other) => other !== rule) })}>
              Import them after all
            </button>
          </p>
        ))}
        <div class="columns">
          <Select
            label="Rows whose column"
            options={[['', 'Choose…'], ...headers.map(({ name }): Option => [name, name])]}
            value={header}
            onChange={setHeader}
          />
          <Field label="has the value" hint="For example Guest. An asterisk stands for any text, as in Room*.">
            <input value={value} onInput={(event) => setValue(event.currentTarget.value)} />
          </Field>
        </div>
        <div>
          <button type="button" disabled={!header} onClick={add}>
            Leave them out
          </button>
        </div>
      </div>
    </details>
  );
}
