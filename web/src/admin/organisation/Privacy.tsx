// The settings of the tenant's policy that decide what others see. Only the changed ones are sent.

import { useState } from 'preact/hooks';
import { Switch } from '../../ui/Controls.js';
import { useAction } from '../actions.js';
import { hasRole, request, useAnswer } from '../api.js';
import { Answered } from '../parts.js';
import { Save, Section, Select, type Option } from './controls.js';
import type { SectionProps } from './tenant.js';

const switches = [
  [
    'optIn',
    'People must agree before their status is shown',
    'They are asked on the page, and can withdraw at any time. Names and photos stay visible.',
  ],
  ['mutualHiding', 'Whoever hides cannot see others', 'This applies to people who appear offline or have not agreed.'],
  [
    'lastSeen',
    'Show when people were last active',
    'This includes since when a status holds. Each person can turn it off for themselves.',
  ],
  [
    'withoutDevice',
    'Show meetings and calls of people who are not connected',
    'Otherwise somebody who has closed the page is offline, whatever their calendar or phone says.',
  ],
  [
    'privacyMode',
    'Hide everybody from other organisations',
    'This matters only if several organisations share this Rollcall.',
  ],
] as const;

type Policy = Partial<Record<(typeof switches)[number][0], boolean>> & { history: string };

const periods: Option[] = [
  ['PT0S', 'Not at all'],
  ['PT1H', 'For an hour'],
  ['P1D', 'For a day'],
  ['P3D', 'For three days'],
  ['P7D', 'For a week'],
];

export function Privacy({ tenant }: SectionProps) {
  const answer = useAnswer(() => request<Policy>('GET', 'policy', { tenant }), []);
  return (
    <Section title="Privacy">
      <p class="muted">These rules apply to everybody. Each person can also appear offline and block colleagues.</p>
      <Answered answer={answer}>{(stored) => <Form tenant={tenant} stored={stored} />}</Answered>
    </Section>
  );
}

function Form({ tenant, stored }: { tenant: string; stored: Policy }) {
  const [saved, setSaved] = useState<{ policy: Policy; over: Policy }>();
  const [changes, setChanges] = useState<Partial<Policy>>();
  const { busy, problem, submit } = useAction();
  const before = saved?.over === stored ? saved.policy : stored; // until the policy is read again
  const policy = { ...before, ...changes };
  const save = async () => {
    const policy = await request<Policy>('PATCH', 'policy', { tenant, set: JSON.stringify(changes) });
    setSaved({ policy, over: stored });
    setChanges(undefined);
  };
  return (
    <form class="stack narrow" onSubmit={submit(save)}>
      <fieldset class="stack" disabled={busy || !hasRole('full')}>
        {switches.map(([name, label, hint]) => (
          <Switch
            label={label}
            hint={hint}
            checked={!!policy[name]}
            onChange={(on) => setChanges({ ...changes, [name]: on })}
          />
        ))}
        <Select
          label="Keep the reasons for past statuses"
          hint="With them, a person or the help desk can find out why a status was shown earlier. Applications that follow changes can look back as far, and always ten minutes."
          options={periods}
          value={policy.history}
          onChange={(history) => setChanges({ ...changes, history })}
        />
      </fieldset>
      {policy.optIn && !before.optIn && (
        <p class="stale">Once you save, everybody’s status is unknown until they agree.</p>
      )}
      {!policy.optIn && before.optIn && <p class="stale">Once you save, people who have not agreed are shown too.</p>}
      {problem}
      <Save changed={!!changes} saved={!!saved} busy={busy} />
    </form>
  );
}
