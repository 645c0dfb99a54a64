// A person's devices with what they were sent, and the delivery of the person's own status to others.

import { useState } from 'preact/hooks';
import { when } from '../../language/time.js';
import { statusText } from '../../people/status.js';
import { Sign } from '../../ui/Avatar.js';
import { request, useAnswer } from '../api.js';
import { count, counted, duration } from '../format.js';
import { Answered, Panel, State, Table, type Tone } from '../parts.js';
import { linkToPerson } from '../place.js';
import type { Change, Connections, Delivery, DeviceName, Devices, Progress } from '../reports.js';
import { ROWS, useNames } from './names.js';

interface Props {
  user: string;
  /** Changes when the data is to be read again. */
  asked: number;
}

const statuses: Record<Progress['status'], [Tone, string]> = {
  lagging: ['warn', 'not confirmed'],
  unknown: ['plain', 'unknown'],
  untold: ['plain', 'not sent'],
  acknowledged: ['good', 'received'],
};

function Status({ progress: { status, why, lagMs } }: { progress: Progress }) {
  const [tone, name] = statuses[status];
  return <><State tone={tone}>{name}{status === 'lagging' && ` for ${duration(lagMs)}`}</State>{why && <p class="muted small sentence">{why}</p>}</>;
}

function Shown({ change: { availability, activity, at } }: { change: Change }) {
  if (!availability) return <>–</>;
  return <><Sign presence={{ availability, activity }} /> {statusText({ availability, activity })}{at && <span class="muted"> from {when(at)}</span>}</>;
}

const kinds: Record<string, string> = { Desktop: 'Computer', Web: 'Browser', Mobile: 'Phone', App: 'App' };

function Device({ device: { device = '', endpoint } }: { device: DeviceName }) {
  const kind = endpoint?.startsWith('@') ? 'Subscription' : kinds[device];
  return <>{kind || 'Client'} <span class="muted code">{endpoint}</span></>;
}

export function DeviceList({ user, asked }: Props) {
  const answer = useAnswer(async () => {
    const [{ connections }, devices] = await Promise.all([
      request<Connections>('GET', 'connections', { user }), request<Devices>('GET', 'devices', { user, limit: ROWS }),
    ]);
    return { ...devices, connections };
  }, [asked], { once: true });
  return (
    <Panel title="Devices">
      <Answered answer={answer}>
        {({ devices, connections, missing }) => !devices.length ? <p class="muted">No device is connected{missing?.length ? ' to the nodes that answered' : ''}.</p> : (
          <ul class="devices">
            {devices.map((device) => {
              const connection = connections.find(({ endpoint, node }) => endpoint === device.endpoint && node === device.node);
              return (
                <li key={`${device.node}/${device.endpoint}`}>
                  <p class="line wrap">
                    <span class="grow label"><Device device={device} /></span>
                    {device.disconnected && <State tone="warn">disconnected since {when(device.disconnected)}</State>}
                    {connection && !device.disconnected && <State tone="good">connected since {when(connection.since)}</State>}
                  </p>
                  <p class="muted small">{[`Node ${device.node}`, connection?.address, connection?.client].filter(Boolean).join(' · ')}</p>
                  {device.watching > 0 && <Watches device={device} />}
                </li>
              );
            })}
          </ul>
        )}
      </Answered>
    </Panel>
  );
}

function Watches({ device: { watches, watching, endpoint } }: { device: Devices['devices'][number] }) {
  const [open, setOpen] = useState(false);
  const nameOf = useNames(open ? watches.map(({ user }) => user) : []);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>What it was sent about {watching === 1 ? '1 person' : `${count(watching)} people`}</summary>
      <Table label={`People on ${endpoint}`} columns={['Person', 'Status', 'Delivery']}>
        {watches.map((watch) => (
          <tr key={watch.user}>
            <td><a href={linkToPerson(watch.user)}><bdi>{nameOf(watch.user)}</bdi></a></td>
            <td><Shown change={watch} /></td>
            <td><Status progress={watch} /></td>
          </tr>
        ))}
      </Table>
      {watching > watches.length && <p class="muted small">These are the first {watches.length}. Undelivered changes come first, then the newest.</p>}
    </details>
  );
}

export function Deliveries({ user, asked }: Props) {
  const answer = useAnswer(() => request<Delivery>('GET', 'delivery', { user, limit: ROWS }), [asked], { once: true });
  const nameOf = useNames([...(answer.value?.devices ?? []), ...(answer.value?.views ?? [])].map(({ user }) => user));
  return (
    <Panel title="Who has received the last change">
      <Answered answer={answer}>
        {(delivery) => {
          const { devices, counts, viewers, missing } = delivery;
          const total = Object.values(counts).reduce((a, b) => a + b, 0);
          if (!total && viewers) return <Views delivery={delivery} nameOf={nameOf} />;
          if (!total) return <p class="muted">Nobody watches this person{missing?.length ? ' at the nodes that answered' : ''}.</p>;
          return (
            <>
              <p><Shown change={delivery} /> is confirmed by {count(counts.acknowledged)} of {counted(total, 'device')}.</p>
              <Table label="Watchers" columns={['Watcher', 'Device', 'Node', 'Delivery']}>
                {devices.map((device) => (
                  <tr>
                    <td><a href={linkToPerson(device.user)}><bdi>{nameOf(device.user, device.name)}</bdi></a></td>
                    <td><Device device={device} /></td>
                    <td>{device.node}</td>
                    <td><Status progress={device} /></td>
                  </tr>
                ))}
              </Table>
              {total > devices.length && <p class="muted small">These are the first {devices.length}. Devices that lack the change come first.</p>}
              {!!viewers && <Views delivery={delivery} nameOf={nameOf} />}
            </>
          );
        }}
      </Answered>
    </Panel>
  );
}

/** The devices that show the person in a group or a room. They confirm no single change. */
function Views({ delivery: { viewers = 0, views = [] }, nameOf }: { delivery: Delivery; nameOf(user: string, fallback?: string): string }) {
  return (
    <>
      <p>{counted(viewers, 'device')} {viewers === 1 ? 'has' : 'have'} this person in a team’s list or in a room.</p>
      <Table label="Lists and rooms" columns={['Viewer', 'Shown in', 'Last sent', 'Device']}>
        {views.map((view) => (
          <tr>
            <td><a href={linkToPerson(view.user)}><bdi>{nameOf(view.user, view.name)}</bdi></a></td>
            <td><bdi>{view.room ? `Room ${view.room}` : (view.groupName ?? 'Everybody')}</bdi></td>
            <td>{view.availability ? <Shown change={view} /> : <span class="muted">Only counted</span>}</td>
            <td><Device device={view} /> at {view.node}</td>
          </tr>
        ))}
      </Table>
      {viewers > views.length && <p class="muted small">These are the first {views.length}.</p>}
    </>
  );
}
