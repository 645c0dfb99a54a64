// Small parts that all views use.

import type { ComponentChildren } from 'preact';
import { useId } from 'preact/hooks';
import { inWords, type Answer } from './api.js';
import type { Gathered } from './reports.js';

export type Tone = 'good' | 'warn' | 'bad' | 'plain';

export function State({ tone, children }: { tone: Tone; children: ComponentChildren }) {
  return <span class="state" data-tone={tone}>{children}</span>;
}

export function Panel({ title, tools, children }: { title: string; tools?: ComponentChildren; children: ComponentChildren }) {
  const id = useId();
  return (
    <section class="card panel" aria-labelledby={id}>
      <div class="line wrap"><h2 class="grow" id={id}>{title}</h2>{tools}</div>
      {children}
    </section>
  );
}

/** `numbers` are the columns that are aligned to the right. The table can take the focus, so that the keyboard can scroll it. */
export function Table({ label, columns, numbers = [], children }: { label: string; columns: string[]; numbers?: string[]; children: ComponentChildren }) {
  return (
    <div class="table" role="group" aria-label={label} tabIndex={0}>
      <table>
        <thead><tr>{columns.map((name) => <th scope="col" class={numbers.includes(name) ? 'number' : undefined}>{name}</th>)}</tr></thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

export function Problem({ children }: { children: ComponentChildren }) {
  return <p class="trouble problem" role="alert">{children}</p>;
}

/** Names the members that a response lacks, each with `consequence`. */
export function Missing({ report, consequence = 'is missing from this answer' }: { report: Gathered; consequence?: string }) {
  return <>{report.missing?.map(({ id, name, reason }) => <p class="stale">Node {name || id} {consequence}: {reason}.</p>)}</>;
}

/** Shows an answer by calling `children`, or that it is awaited, has failed or is incomplete. */
export function Answered<T extends object>({ answer: { value, error }, children }: { answer: Answer<T>; children(value: T): ComponentChildren }) {
  if (error) return <Problem>{inWords(error)}</Problem>;
  if (!value) return <p class="muted">One moment…</p>;
  return <><Missing report={value} />{children(value)}</>;
}
