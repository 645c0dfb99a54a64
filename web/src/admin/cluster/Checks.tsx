// The last results of the nodes' outside systems, budgets and stores.

import { Panel, State, type Tone } from '../parts.js';
import type { Condition, Member } from '../reports.js';

const worstFirst: [Condition['level'], Tone][] = [
  ['failing', 'bad'],
  ['warning', 'warn'],
  ['ok', 'good'],
];

/** Lists each check under its worst result at any node. The verdict's reasons have the causes. */
export function Checks({ nodes }: { nodes: Member[] }) {
  const results = nodes.flatMap(({ figures }) => figures?.conditions ?? []);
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
