// The dialog that shows the browser's part of a bug report.

import { useEffect, useState } from 'preact/hooks';
import { useConnection } from '../connection.js';
import { t } from '../language/index.js';
import { Dialog } from '../ui/Dialog.js';
import { askNode, type Recorder } from './report.js';

function save(text: string): void {
  const href = URL.createObjectURL(new Blob([text], { type: 'text/plain' }));
  Object.assign(document.createElement('a'), { href, download: 'rollcall-report.txt' }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000); // the browser may ask where to save it first
}

export function BugReport({ recorder, onClose }: { recorder: Recorder; onClose(): void }) {
  const { client } = useConnection();
  const [text, setText] = useState(() => recorder.report(['No answer yet']));
  const [done, setDone] = useState('');
  useEffect(() => void askNode(client).catch((err: Error) => [`No answer: ${err.message}`]).then((lines) => setText(recorder.report(lines))), []);
  // The Clipboard API is not available on plain http pages.
  const copy = async () => navigator.clipboard.writeText(text);
  return (
    <Dialog id="report" title={t('bugReport')} onClose={onClose}>
      <p class="muted">{t('bugReportHint')}</p>
      <textarea class="code" lang="en" aria-label={t('bugReport')} readOnly wrap="off" value={text} />
      <div class="actions">
        <p class="muted grow" id="report-done" aria-live="polite">{done}</p>
        <button onClick={() => copy().then(() => setDone(t('copied')), () => setDone(t('cannotCopy')))}>{t('copy')}</button>
        <button onClick={() => save(text)}>{t('save')}</button>
      </div>
    </Dialog>
  );
}
