// Plots of load and latency since the page was opened.

import { useState } from 'preact/hooks';
import { locale } from '../../language/index.js';
import { clock, count } from '../format.js';
import { Panel } from '../parts.js';
import type { Member } from '../reports.js';
import { nodeName, type Load, type Sample } from './watch.js';

const SHORTEST = 60_000; // ms that the time axis covers at least

/** An undefined value is a gap in the line. */
type Point = [time: number, value: number | undefined];

interface Line {
  name?: string;
  points: Point[];
}

const sum = (...values: number[]): number => values.reduce((a, b) => a + b);

export function Plots({ nodes, samples }: { nodes: Member[]; samples: Sample[] }) {
  const [picked, setPicked] = useState('');
  const only = nodes.some(({ id }) => id === picked) ? picked : '';
  const line = (measure: keyof Load, combine = sum, name?: string): Line => ({
    name,
    points: samples.map(({ time, loads }) => {
      const values = [...loads].flatMap(([id, load]) => (only && id !== only ? [] : load[measure] ?? []));
      return [time, values.length ? combine(...values) : undefined];
    }),
  });
  const absent = nodes.filter(({ id, state, figures }) => state !== 'left' && !figures && (!only || id === only));
  const picker = nodes.length > 1 && (
    <select aria-label="Node to plot" value={only} onChange={(event) => setPicked(event.currentTarget.value)}>
      <option value="">All nodes</option>
      {nodes.map((node) => <option value={node.id}>{nodeName(node)}</option>)}
    </select>
  );
  return (
    <Panel title="Load and latency" tools={picker}>
      {absent.length > 0 && <p class="stale">There are no current figures from {absent.map(nodeName).join(', ')}.</p>}
      <div class="plots">
        <Plot title="Connections" lines={[line('connections')]} />
        <Plot title="Delivery latency in ms" lines={[line('p50Ms', Math.max, 'median'), line('p95Ms', Math.max, '95 %'), line('p99Ms', Math.max, '99 %')]} />
        <Plot title="Publishes per second" lines={[line('publishes')]} />
        <Plot title="Deliveries per second" lines={[line('deliveries')]} />
      </div>
      <p class="muted small">
        The plots begin when you sign in, and keep 15 minutes. Latency is the time from a publish to a watcher, over about a minute, at the slowest node.
      </p>
    </Panel>
  );
}

/** Returns the top of an axis: a round number that is at least `highest`, and whose half is round too. */
function axisTop(highest: number): number {
  const unit = 10 ** Math.floor(Math.log10(Math.max(highest, 1)));
  return [2, 4, 6, 8, 10].find((steps) => steps * unit >= highest)! * unit;
}

/** Splits a line at its gaps. */
function runsOf(points: Point[]): [number, number][][] {
  const runs: [number, number][][] = [[]];
  for (const [time, value] of points) {
    if (value === undefined) runs.push([]);
    else runs.at(-1)!.push([time, value]);
  }
  return runs.filter((run) => run.length);
}

function Plot({ title, lines }: { title: string; lines: Line[] }) {
  const { points } = lines[0]!;
  const to = points.at(-1)![0];
  const from = Math.min(points[0]![0], to - SHORTEST);
  const values = lines.flatMap((line) => line.points.flatMap(([, value]) => value ?? []));
  const top = axisTop(Math.max(0, ...values));
  const x = (time: number) => ((100 * (time - from)) / (to - from)).toFixed(2);
  const path = (run: [number, number][]) => `M${run.map(([time, value]) => `${x(time)} ${(100 - (100 * value) / top).toFixed(2)}`).join('L')}h0`;
  const range = values.length ? `between ${count(Math.min(...values))} and ${count(Math.max(...values))}` : 'no data';
  return (
    <figure class="plot">
      <figcaption>
        <span class="label">{title} {!values.length && <span class="tag">no data</span>}</span>
        {lines.map(({ name, points }, i) => {
          const last = points.at(-1)![1];
          return <span class={name && 'state'} data-line={i}>{name && <span class="muted">{name} </span>}<b>{last === undefined ? '–' : count(last)}</b></span>;
        })}
      </figcaption>
      <div class="axis y" aria-hidden="true">{[top, top / 2, 0].map((n) => <span>{n.toLocaleString(locale, { notation: 'compact' })}</span>)}</div>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label={`${title} since ${clock(from)}: ${range}`}>
        <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
        {lines.map(({ points }, i) => (
          <g data-line={i}>
            {lines.length === 1 && <path class="area" d={runsOf(points).map((run) => `${path(run)}V100H${x(run[0]![0])}Z`).join('')} />}
            <path d={runsOf(points).map(path).join('')} />
          </g>
        ))}
      </svg>
      <div class="axis x" aria-hidden="true">{[from, (from + to) / 2, to].map((time) => <span>{clock(time)}</span>)}</div>
    </figure>
  );
}
