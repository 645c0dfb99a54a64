// A list of any length that draws only the rows in sight. It is a listbox: the focus stays on the list, and the arrow
// keys move its selection.

import type { Person } from '@rollcall/sdk/directory';
import type { ComponentChildren, RefObject } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import { useNow } from '../language/time.js';
import { displayed } from '../why/report.js';
import { MOST_IN_RANGE, type Entry, type Range, type Roster } from './roster.js';

const AGE_EVERY = 20_000; // ms between updates of texts such as "Last seen 5 min ago"
const STEP = 4; // lines by which the drawn range moves, and that it has beyond each edge

/** Returns the size of an element's content in px. */
export function useSize(ref: RefObject<HTMLElement | null>): { width: number; height: number } {
  const [size, setSize] = useState({ width: 0, height: 0 });
  useLayoutEffect(() => {
    const element = ref.current!;
    const measure = () => setSize({ width: element.clientWidth, height: element.clientHeight });
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, []);
  return size;
}

export const rem = (): number => parseFloat(getComputedStyle(document.documentElement).fontSize);

/** Returns the position that a key moves the selection to, or undefined for other keys. */
function moved(key: string, from: number, columns: number, lines: number): number | undefined {
  const steps: Record<string, number> = {
    ArrowDown: columns, ArrowUp: -columns, ArrowRight: 1, ArrowLeft: -1, PageDown: columns * lines, PageUp: -columns * lines, Home: -Infinity, End: Infinity,
  };
  return key in steps ? from + steps[key]! : undefined;
}

interface Props {
  listRef: RefObject<HTMLDivElement | null>;
  label: string;
  roster: Roster;
  dense: boolean;
  onRange(range: Range): void;
  onChoose(person: Person): void;
  row(entry: Entry): ComponentChildren;
}

function useLayout(ref: Props['listRef'], dense: boolean, onRange: Props['onRange']) {
  const { width, height } = useSize(ref);
  const [unit] = useState(rem);
  const [step, setStep] = useState(0);
  const line = Math.round(unit * (dense ? 2.125 : 3.625));
  const columns = dense ? Math.min(4, Math.max(1, Math.floor(width / (unit * 16)))) : 1;
  const lines = Math.ceil(height / line);
  const offset = Math.max(0, step - 1) * STEP * columns;
  const size = Math.min(MOST_IN_RANGE, (lines + 3 * STEP) * columns);
  const onScroll = () => setStep(Math.floor(ref.current!.scrollTop / line / STEP));
  useLayoutEffect(onScroll, [line, columns]);
  useLayoutEffect(() => onRange({ offset, size }), [offset, size]);
  return { line, columns, lines, offset, size, onScroll };
}

/**
 * The selection stays with its person while rows move. `selected` is -1 if that person has left the rows in sight, and the
 * arrow keys then go on from `place`.
 */
function useSelection(ref: Props['listRef'], roster: Roster, drawn: number[]) {
  const [wanted, setWanted] = useState<{ index: number; user?: string }>({ index: 0 });
  const userAt = (index: number) => roster.at(index)?.person.user;
  const found = wanted.user ? drawn.find((index) => userAt(index) === wanted.user) : undefined;
  const place = found ?? Math.max(0, Math.min(wanted.index, roster.matching - 1));
  const select = (index: number) => setWanted({ index, user: userAt(index) });
  useLayoutEffect(() => {
    const arrived = !wanted.user && userAt(place) && document.activeElement === ref.current;
    if (arrived || (found !== undefined && found !== wanted.index)) select(place);
  });
  return { selected: wanted.user ? (found ?? -1) : place, place, select };
}

export function List({ listRef, label, roster, dense, onRange, onChoose, row }: Props) {
  const { line, columns, lines, offset, size, onScroll } = useLayout(listRef, dense, onRange);
  const drawn = Array.from({ length: Math.max(0, Math.min(size, roster.matching - offset)) }, (_, i) => offset + i);
  const { selected, place, select } = useSelection(listRef, roster, drawn);
  useNow(AGE_EVERY);
  useLayoutEffect(() => {
    const presences = () => drawn.map((index) => roster.at(index)?.presence);
    displayed.add(presences);
    return () => void displayed.delete(presences);
  });
  const choose = (index: number) => {
    const entry = roster.at(index);
    select(index);
    if (entry) onChoose(entry.person);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const to = moved(event.key, place, columns, lines - 1);
    if (to === undefined && event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    if (to === undefined) return selected < 0 ? undefined : choose(selected);
    const index = Math.max(0, Math.min(to, roster.matching - 1));
    const [list, top] = [listRef.current!, Math.floor(index / columns) * line];
    list.scrollTop = Math.min(top, Math.max(list.scrollTop, top + line - list.clientHeight));
    select(index);
  };
  return (
    <div ref={listRef} class={dense ? 'list dense' : 'list'} role="listbox" aria-label={label} aria-busy={!drawn.length} tabIndex={0}
      aria-activedescendant={drawn.includes(selected) ? `row-${selected}` : undefined} onFocus={() => selected < 0 || select(selected)} onScroll={onScroll} onKeyDown={onKeyDown}>
      <div class="rows" style={{
        '--line-height': `${line}px`, '--columns': String(columns),
        height: `${Math.ceil(roster.matching / columns) * line}px`, paddingTop: `${Math.min(offset, roster.matching) / columns * line}px`,
      }}>
        {drawn.map((index) => {
          const entry = roster.at(index);
          return (
            <div key={entry?.person.user ?? index} id={`row-${index}`} class={entry ? 'row' : 'blank'} role="option" aria-label={entry ? undefined : '…'}
              aria-selected={index === selected} aria-posinset={index + 1} aria-setsize={roster.matching} onClick={() => choose(index)}>
              {entry && row(entry)}
            </div>
          );
        })}
      </div>
    </div>
  );
}
