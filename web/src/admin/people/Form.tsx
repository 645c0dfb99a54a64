// The form in which an operator adds or edits a person. It sends only what was changed, and the other fields follow the node.

import { useEffect, useRef, useState } from 'preact/hooks';
import { allZones, currentName, zoneText } from '../../language/zones.js';
import { Dialog } from '../../ui/Dialog.js';
import { useAction } from '../actions.js';
import { Refusal, request, useAnswer } from '../api.js';
import { Field, Tick } from '../organisation/controls.js';
import type { Directory } from '../organisation/tenant.js';
import { labels, readTeams, sendEdit, type Edit, type Entry, type FieldName, type Texts } from './entries.js';
import { hasCome, lastDayText, zoneOf } from './leaving.js';
import { questionOf, type Question } from './questions.js';
import { splitTeams, TeamsField } from './TeamsField.js';

/** What the operator has entered. */
interface Draft {
  texts: Texts;
  furtherTeams: string;
  leaving: string[];
  /** Somebody whose leaving date has come stays out although the date is corrected. */
  keepOut: boolean;
}

const untouched: Draft = { texts: {}, furtherTeams: '', leaving: [], keepOut: false };

/** Returns the value that the list has. One that the person has set is not the list's. */
function storedValue(field: FieldName, entry?: Entry): string {
  const value = entry?.own?.includes(field) ? '' : (entry?.[field] ?? '');
  return field === 'expires' ? value.slice(0, 10) : value;
}

interface Props {
  label: string;
  directory: Directory;
  /** Is missing for a new person. */
  entry?: Entry;
  /** Gets the saved person, or nothing if the dialog is closed without that. */
  onEnd: (saved?: Entry) => void;
}

/** A button that opens the form. What was typed outlasts a closed dialog, until it is saved or cancelled. */
export function EditButton({ label, onEnd, ...props }: Props) {
  const [open, setOpen] = useState(false);
  const [draft, setDraft] = useState(untouched);
  const close = (saved?: Entry) => {
    setOpen(false);
    onEnd(saved);
  };
  const finish = (saved?: Entry) => {
    setDraft(untouched);
    close(saved);
  };
  return (
    <>
      <button aria-haspopup="dialog" onClick={() => setOpen(true)}>
        {label}…
      </button>
      {open && (
        <Dialog id="confirm" title={props.entry ? `Edit ${props.entry.name}` : label} onClose={() => close()}>
          <Form {...props} draft={draft} onDraft={setDraft} onEnd={finish} />
        </Dialog>
      )}
    </>
  );
}

type FormProps = Omit<Props, 'label'> & { draft: Draft; onDraft: (change: (draft: Draft) => Draft) => void };

function Form({ directory: { tenant, signInField }, entry, draft, onDraft, onEnd }: FormProps) {
  const teams = useAnswer(() => readTeams(tenant), []).value;
  const { busy, problem, submit } = useAction();
  const [refusal, setRefusal] = useState<Refusal>();
  const [question, setQuestion] = useState<Question>();
  const form = useRef<HTMLFormElement>(null);
  useEffect(
    () => form.current!.querySelector<HTMLElement>('[aria-invalid=true], [role=alert]')?.focus(),
    [refusal, question],
  );

  const fields = (Object.keys(labels) as FieldName[]).filter(
    (field) => field === signInField || entry?.[field] || (field !== 'userName' && field !== 'externalId'),
  );
  const valueOf = (field: FieldName) => draft.texts[field] ?? storedValue(field, entry);
  const problemOf = (...names: string[]) =>
    names.includes(refusal?.field ?? '') ? `This ${refusal!.reason}.` : undefined;
  const change = (more: (draft: Draft) => Partial<Draft>) => {
    setQuestion(undefined);
    onDraft((earlier) => ({ ...earlier, ...more(earlier) }));
  };
  const zone = valueOf('timeZone') || 'UTC';
  const returns =
    !!entry && !entry.active && hasCome(entry.expires, zoneOf(entry)) && !hasCome(valueOf('expires'), zone);

  const editOf = async (): Promise<Edit> => ({
    ...Object.fromEntries(fields.filter((f) => valueOf(f) !== storedValue(f, entry)).map((f) => [f, valueOf(f)])),
    active: (returns && !draft.keepOut) || undefined,
    addGroups: splitTeams(draft.furtherTeams, teams ?? (await readTeams(tenant))),
    removeGroups: draft.leaving,
  });
  const save = async () => {
    const edit = question?.edit ?? (await editOf());
    if (!question) {
      const asked = questionOf(edit, await sendEdit(tenant, entry?.user, edit, true), signInField, entry);
      if (asked) return setQuestion(asked);
    }
    const { person } = await sendEdit(tenant, entry?.user, edit);
    if (!entry && edit.active && person.revoked) await request('DELETE', 'revocations', { user: person.user });
    onEnd(person);
  };
  const trySave = () => {
    setRefusal(undefined);
    return save().catch((error: Error) => {
      setQuestion(undefined);
      if (!(error instanceof Refusal) || ![...fields, 'addGroups', 'removeGroups'].includes(error.field ?? ''))
        throw error;
      setRefusal(error);
    });
  };

  const hintOf = (field: FieldName) => {
    if (entry?.own?.includes(field)) return `They have set “${entry[field]}”. A value here replaces that.`;
    if (field === 'expires') return leavingHint(draft.texts.expires ?? entry?.expires, zone);
    if (field !== signInField) return undefined;
    return entry ? 'They sign in with this. Change it only together with their account.' : 'They sign in with this.';
  };
  return (
    <form ref={form} class="stack" onSubmit={submit(trySave)}>
      <div class="columns">
        {fields.map((field) => (
          <Field key={field} label={labels[field]} hint={hintOf(field)} problem={problemOf(field)}>
            <Input
              field={field}
              value={valueOf(field)}
              required={field === 'name' || (field === signInField && !entry)}
              invalid={refusal?.field === field}
              onInput={(value) => change(({ texts }) => ({ texts: { ...texts, [field]: value } }))}
            />
          </Field>
        ))}
        <TeamsField
          teams={teams ?? []}
          current={entry?.groups ?? []}
          leaving={draft.leaving}
          typed={draft.furtherTeams}
          problem={problemOf('addGroups', 'removeGroups')}
          onLeaving={(leaving) => change(() => ({ leaving }))}
          onTyped={(furtherTeams) => change(() => ({ furtherTeams }))}
        />
      </div>
      {returns && (
        <Tick checked={!draft.keepOut} onChange={(letIn) => change(() => ({ keepOut: !letIn }))}>
          Make them active again. They were deactivated when their leaving date came.
        </Tick>
      )}
      {entry && <p class="muted small">A later import replaces the fields for which its file has a column.</p>}
      {problem}
      {question && (
        <p class="stale" role="alert" tabIndex={-1}>
          {question.texts.join(' ')}
        </p>
      )}
      <div class="actions">
        <button type="button" onClick={() => (question ? setQuestion(undefined) : onEnd())}>
          {question ? 'Not yet' : 'Cancel'}
        </button>
        <button
          class={question ? 'primary danger' : 'primary'}
          aria-disabled={busy}
          // The second click of a double click on Save is no answer to the question.
          onClick={(event) => event.detail > 1 && event.preventDefault()}
        >
          {question?.verb ?? 'Save'}
        </button>
      </div>
    </form>
  );
}

function leavingHint(expires: string | undefined, zone: string): string {
  const meaning = 'The first day on which they cannot sign in.';
  // While the year is typed, the field has days that cannot be formatted.
  if (!expires || !/^[12]\d{3}-/.test(expires)) return `${meaning} Their last day is the one before.`;
  return `${meaning} Their last day is ${lastDayText(expires)} (${zone}).`;
}

interface InputProps {
  field: FieldName;
  value: string;
  required: boolean;
  invalid: boolean;
  onInput: (value: string) => void;
}

function Input({ field, value, required, invalid, onInput }: InputProps) {
  const common = {
    name: field,
    'aria-invalid': invalid,
    onInput: (event: Event) => onInput((event.currentTarget as HTMLInputElement).value),
  };
  if (field === 'expires') return <input {...common} type="date" value={value} />;
  if (field !== 'timeZone') return <input {...common} autocomplete="off" required={required} value={value} />;
  return (
    <select {...common} value={value}>
      <option value="">Not set</option>
      {allZones(value)
        .filter(Boolean)
        .map((zone) => (
          <option key={zone} value={zone === currentName(value) ? value : zone}>
            {zoneText(zone)}
          </option>
        ))}
    </select>
  );
}
