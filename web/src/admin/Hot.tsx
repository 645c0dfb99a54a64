// The users, applications, tenants and addresses that cause the most load.

import { useState } from 'preact/hooks';
import { request, useAnswer } from './api.js';
import { bytes, clock, count, shortID } from './format.js';
import { Answered, Panel, Table } from './parts.js';
import { useNames } from './people/names.js';
import { linkToPerson } from './place.js';
import type { Top } from './reports.js';

const measures: Record<string, [title: string, meaning: string]> = {
  publishes: ['Publishes', 'changes that were accepted'],
  deliveries: ['Deliveries', 'states sent to the caller'],
  refusals: ['Refusals', 'errors that the caller got'],
  bytes: ['Bytes', 'traffic in both directions'],
  fanout: ['Fan-out', 'a user’s or tenant’s states that went to watchers'],
  watchers: ['Watchers', 'devices that watch a user now outside groups and rooms, and for the others their open connections'],
};

const kinds = { users: 'Users', applications: 'Applications', tenants: 'Tenants', addresses: 'Addresses' };

const amount = (measure: string, n = 0): string => (measure === 'bytes' ? bytes(n) : count(n));

export function Hot() {
  const [by, setBy] = useState('publishes');
  const [minutes, setMinutes] = useState('5');
  const [round, setRound] = useState(0);
  const answer = useAnswer(async () => ({ ...(await request<Top>('GET', 'top', { by, minutes })), by, asked: Date.now() }), [by, minutes, round], { once: true });
  const top = answer.value;
  const nameOf = useNames(top?.tables.users?.rows?.map(({ id }) => id));
  const titles = Object.values(measures).map(([title]) => title);
  return (
    <>
      <div class="card panel">
        <div class="line wrap">
          <h1 class="grow">What is hot</h1>
          <select aria-label="Rank by" value={by} onChange={(event) => setBy(event.currentTarget.value)}>
            {Object.entries(measures).map(([name, [title]]) => <option value={name}>By {title.toLowerCase()}</option>)}
          </select>
          <select aria-label="Period" value={minutes} onChange={(event) => setMinutes(event.currentTarget.value)}>
            <option value="1">Last minute</option><option value="5">Last 5 minutes</option><option value="15">Last 15 minutes</option>
          </select>
          <button onClick={() => setRound(round + 1)}>Refresh</button>
        </div>
        <Answered answer={answer}>{({ by, since, asked }) => <p class="muted">{measures[by]!.join(': ')}. Counted from {clock(since)} to {clock(asked)}.</p>}</Answered>
      </div>
      {top && Object.entries(kinds).map(([kind, title]) => {
        const { rows, error } = top.tables[kind]!;
        return (
          <Panel title={title}>
            {!rows?.length ? <p class="muted">None in this period.</p> : (
              <Table label={`Ranking of ${kind}`} columns={['Name', ...titles]} numbers={titles}>
                {rows.map(({ id, name, counts }) => (
                  <tr key={id}>
                    <th scope="row" class="wide">{kind === 'users' ? <a href={linkToPerson(id)}><bdi>{nameOf(id, name)}</bdi></a> : <bdi>{name ?? (kind === 'applications' ? shortID(id) : id)}</bdi>}</th>
                    {Object.keys(measures).map((measure) => <td class={`number ${measure === top.by ? 'ranked' : 'muted'}`}>{amount(measure, counts[measure])}</td>)}
                  </tr>
                ))}
              </Table>
            )}
            {!!error[top.by] && <p class="muted small">There were too many to count exactly. A figure may be too low by {amount(top.by, error[top.by])}.</p>}
          </Panel>
        );
      })}
    </>
  );
}
