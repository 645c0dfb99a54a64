// The last results of the nodes' outside systems, budgets and stores.

import { Panel, State, type Tone } from '../parts.js';
import type { Condition, Health } from '../reports.js';

const worstFirst: [Condition['level'], Tone][] = [
  ['failing', 'bad'],
  ['warning', 'warn'],
  ['ok', 'good'],
];

/** Lists each check under its worst result at any node, or in the whole cluster. The verdict's reasons have the causes. */
export function Checks({ health: { nodes, reasons } }: { health: Health }) {
  const results: Condition[] = [
    ...nodes.flatMap(({ figures }) => figures?.conditions ?? []),
    // No node's own check notices that another is dead.
    ...reasons.map(({ check, level }): Condition => ({ check, level: level === 'note' ? 'warning' : 'failing' })),
  ];
  const unlisted = new Set(results.map(({ check }) => check));
  if (!unlisted.size) return null;
  return (
    <Panel title="Outside systems, limits and stores">
      <ul class="findings">
        {worstFirst.map(([level, tone]) => {
          const checks = results.filter((r) => r.level === level && unlisted.delete(r.check)).map(({ check }) => check);
          return (
            checks.length > 0 && (
              <li key={level}>
                <State tone={tone}>{level}</State>
                <p>{checks.sort().join(', ')}</p>
              </li>
            )
          );
        })}
      </ul>
    </Panel>
  );
}
