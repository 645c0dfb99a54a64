// The search field. The key / moves the focus to it.

import { useEffect, useRef } from 'preact/hooks';
import { t } from '../language/index.js';
import { Icon } from '../ui/Icon.js';

export function Search({ query, onQuery, onKeyDown }: { query: string; onQuery(query: string): void; onKeyDown?(event: KeyboardEvent): void }) {
  const ref = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const listener = (event: KeyboardEvent) => {
      if (event.key !== '/' || event.ctrlKey || event.metaKey || (event.target as Element).matches('input, textarea, select')) return;
      event.preventDefault();
      ref.current!.focus();
      ref.current!.select();
    };
    document.addEventListener('keydown', listener);
    return () => document.removeEventListener('keydown', listener);
  }, []);
  return (
    <div class="search">
      <Icon name="search" />
      <input ref={ref} type="search" aria-label={t('searchPeople')} placeholder={t('searchPeople')} aria-keyshortcuts="/" autocomplete="off" maxLength={100}
        value={query} onInput={(event) => onQuery(event.currentTarget.value)} onKeyDown={onKeyDown} />
    </div>
  );
}
