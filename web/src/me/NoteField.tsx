// The user's note. Enter shares it, Shift+Enter begins a new line.

import { useRef, useState } from 'preact/hooks';
import { t } from '../language/index.js';
import { when } from '../language/time.js';
import { trouble } from '../ui/Notices.js';
import { durationOf, EndingSelect, EndingTime, useEnding } from './Ending.js';
import { LONGEST_NOTE } from './periods.js';

/** `data` is what an app has put on the note, such as an emoji. It belongs to the text, so only a new end keeps it. */
export function NoteField({ note, data, expiry, onPublished }: { note: string; data?: unknown; expiry?: string; onPublished(): void }) {
  const [ending, setEnding, send] = useEnding(expiry);
  // A draft that has been shared stays in the field until the node's copy has replaced the note that was there before.
  const [draft, setDraft] = useState<{ text: string; replaces?: string }>();
  const pending = !!draft && draft.replaces === undefined;
  if (draft && !pending && (draft.replaces !== note || draft.text.trim() === note)) setDraft(undefined);
  const text = draft?.text ?? note;
  const left = LONGEST_NOTE - [...text.trim()].length;
  const publish = async (content: string) =>
    send(content ? { source: 'note', note: content, data: content === note ? data : undefined, ...durationOf(ending) } : { source: 'note', clear: true });
  const field = useRef<HTMLTextAreaElement>(null);
  const share = (shared: string) => {
    field.current!.focus(); // the button that has the focus is about to disappear
    setDraft({ text: shared });
    publish(shared.trim()).then(() => {
      setDraft((now) => (now?.text === shared ? { text: shared, replaces: note } : now));
      onPublished();
    }, trouble);
  };
  const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLTextAreaElement }) => {
    if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
    event.preventDefault();
    share(event.currentTarget.value);
  };
  return (
    <div class="group">
      <div class="line">
        <label class="label grow" for="note">{t('note')}</label>
        <EndingSelect label={t('keep')} endless={t('untilCleared')} ending={ending} onChange={(end) => (setEnding(end), text && setDraft({ text }))} />
      </div>
      <EndingTime label={t('keepUntil')} ending={ending} onChange={(end) => (setEnding(end), text && setDraft({ text }))} />
      <textarea ref={field} id="note" dir="auto" placeholder={t('notePrompt')} aria-invalid={left < 0} value={text}
        onInput={(event) => setDraft({ text: event.currentTarget.value })} onKeyDown={onKeyDown} />
      {(text || note || data !== undefined) && (
        <div class="line">
          <span class={`grow small ${left < 0 ? 'over' : 'muted'}`} id="note-until">{pending ? t('charactersLeft', { n: left }) : expiry && t('shownUntil', { time: when(expiry) })}</span>
          <button class="quiet" onClick={() => share('')}>{t('clear')}</button>
          {pending && <button class="primary" onClick={() => share(text)}>{t('share')}</button>}
        </div>
      )}
    </div>
  );
}
