// The cluster's verdict with its reasons, and its members.

import { when } from '../../language/time.js';
import { bytes, clock, count, counted, duration } from '../format.js';
import { Panel, State, Table, type Tone } from '../parts.js';
import type { Health, Member } from '../reports.js';
import { Checks } from './Checks.js';
import { Plots } from './Plots.js';
import { nodeName, type Watch } from './watch.js';

const tones: Record<string, Tone> = { well: 'good', note: 'plain', degraded: 'warn', down: 'bad' };

export function Verdict({ watch: { health, failure } }: { watch: Watch }) {
  if (failure) return <State tone="plain">The cluster’s health is unknown</State>;
  return health ? <State tone={tones[health.verdict]!}>The cluster is {health.verdict}</State> : <>Asking the cluster…</>;
}

export function Cluster({ watch }: { watch: Watch }) {
  const { health, failure } = watch;
  return (
    <>
      <div class="card panel">
        <h1><Verdict watch={watch} /></h1>
        {health && <p class="muted">{facts(health)}</p>}
        {!!health?.reasons.length && (
          <ul class="findings">
            {health.reasons.map(({ level, text, advice }) => (
              <li><State tone={tones[level]!}>{level}</State><div><p>{text}</p><p class="muted">{advice}</p></div></li>
            ))}
          </ul>
        )}
      </div>
      {health && <Members health={health} outdated={!!failure} />}
      {health && !failure && <Checks health={health} />}
      {health && <Plots nodes={health.nodes} samples={watch.samples} />}
    </>
  );
}

function facts({ nodes, self, time, copies, lastBackup }: Health): string {
  const asked = nodes.find(({ id }) => id === self);
  const backup = lastBackup ? ` Last backup: ${when(lastBackup)}.` : '';
  return `As ${asked ? nodeName(asked) : self} saw it at ${clock(time)}. Each user is stored on ${counted(copies, 'node')}.${backup}`;
}

function stateOf({ state, since, silent, figures }: Member): [tone: Tone, name: string, detail?: string] {
  if (state === 'dead' || state === 'left') return [state === 'dead' ? 'bad' : 'plain', state, `since ${when(since)}`];
  if (silent || state === 'suspect') return ['bad', 'does not answer', silent];
  if (figures?.draining) return ['warn', 'draining'];
  return figures?.notReady ? ['warn', 'not ready', figures.notReady] : ['good', 'ready'];
}

const numbers = ['Connections', 'Latency, 95 %', 'Free disk'];

/** `outdated` means that the node has stopped answering since this report. */
function Members({ health, outdated }: { health: Health; outdated: boolean }) {
  return (
    <Panel title={outdated ? `Members, as last known at ${clock(health.time)}` : 'Members'}>
      <Table label="Nodes" columns={['Node', 'State', 'Version', 'Started', ...numbers, 'May be taken down']} numbers={numbers}>
        {health.nodes.map((node) => {
          const { figures } = node;
          const [tone, state, detail] = stateOf(node);
          return (
            <tr key={node.id}>
              <th scope="row">{nodeName(node)} {node.id === health.self && <span class="tag">this node</span>}</th>
              <td><State tone={outdated ? 'plain' : tone}>{state}</State>{detail && <p class="muted small">{detail}</p>}</td>
              <td>{node.version || '–'}</td>
              <td>{when(node.started)}</td>
              <td class="number">{figures ? count(figures.connections) : '–'}</td>
              <td class="number">{figures?.latency.count ? duration(figures.latency.p95Ms) : '–'}</td>
              <td class="number">{figures?.disk.freeBytes ? bytes(figures.disk.freeBytes) : '–'}</td>
              <td>{outdated || node.state === 'dead' || node.state === 'left' ? '–' : <Drain node={node} />}</td>
            </tr>
          );
        })}
      </Table>
    </Panel>
  );
}

function Drain({ node: { safeToDrain, drainRisks } }: { node: Member }) {
  return safeToDrain ? <>yes</> : <details><summary>no</summary>{drainRisks.map((risk) => <p class="small">{risk}</p>)}</details>;
}
