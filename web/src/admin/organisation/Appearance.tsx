// The company's name, logo and chat link.

import { useState } from 'preact/hooks';
import { useAction } from '../actions.js';
import { hasRole, json, request } from '../api.js';
import { Field, FileButton, Save, Section } from './controls.js';
import { makeLogo } from './logo.js';
import type { Company, SectionProps } from './tenant.js';

const chatExamples = {
  Teams: 'https://teams.microsoft.com/l/chat/0/0?users={mail}',
  Mattermost: 'https://chat.example.com/team/messages/@{local}',
  Matrix: 'https://matrix.to/#/@{local}:example.com',
};

export function Appearance({ tenant, company, refresh }: SectionProps) {
  const [saved, setSaved] = useState<{ company: Company; over: Company }>();
  const [changes, setChanges] = useState<Company>();
  const { busy, problem, run, submit } = useAction();
  const before = saved?.over === company ? saved.company : company; // until the company is read again
  const { name = '', logo, chat = '' } = { ...before, ...changes };
  const change = (more: Company) => setChanges((earlier) => ({ ...earlier, ...more }));
  const save = async () => {
    setSaved({ company: await request<Company>('PATCH', 'company', { tenant }, json(changes!)), over: company });
    setChanges(undefined);
    refresh();
  };
  return (
    <Section title="Name and logo">
      <p class="muted">
        Colleagues see them on the page and on wall displays. If this Rollcall serves only your organisation, anybody
        sees them on the sign-in screen.
      </p>
      <form class="stack narrow" onSubmit={submit(save)}>
        <fieldset class="stack" disabled={busy || !hasRole('full')}>
          <Field label="Company name">
            <input dir="auto" value={name} onInput={(event) => change({ name: event.currentTarget.value })} />
          </Field>
          <div class="field">
            <span class="label">Logo</span>
            <div class="line wrap">
              {logo ? <img class="logo-sample" src={logo} alt="Your logo" /> : <span class="muted">None yet.</span>}
              {hasRole('full') && (
                <FileButton
                  label="Choose a picture"
                  accept="image/*"
                  onFile={(file) => run(async () => change({ logo: await makeLogo(file) }))}
                />
              )}
              {hasRole('full') && logo && (
                <button type="button" onClick={() => change({ logo: '' })}>
                  Remove the logo
                </button>
              )}
            </div>
            <p class="muted small">PNG, JPEG or SVG. It is scaled to fit, and shown on white.</p>
          </div>
          <Field
            label="Chat link (optional)"
            hint="Adds a chat button to each person’s card. {mail} stands for their mail address, and {local} for its part before the @."
          >
            <input spellcheck={false} value={chat} onInput={(event) => change({ chat: event.currentTarget.value })} />
          </Field>
          <div class="line wrap small">
            <span class="muted">Start from an example:</span>
            {Object.entries(chatExamples).map(([product, link]) => (
              <button type="button" onClick={() => change({ chat: link })}>
                {product}
              </button>
            ))}
          </div>
        </fieldset>
        {problem}
        <Save changed={!!changes} saved={!!saved} busy={busy} />
      </form>
    </Section>
  );
}
