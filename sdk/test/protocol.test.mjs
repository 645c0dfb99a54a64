// The types against the protocol: a running node is sent every kind of frame, and all that went over the wire is compiled as
// values of the types. A field that the types lack is an error there, and so is one that no node has ever sent.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { activities, Api, availabilities, closeCodes, nodeErrors } from '../dist/index.js';
import { Schedule } from '../dist/schedule.js';
import { ids, Node } from './node.mjs';
import { endingIn, makeKey } from './tokens.mjs';

const root = new URL('../../', import.meta.url);
const text = (file) => readFile(new URL(file, root), 'utf8');
let node;
let key;
before(async () => {
  key = await makeKey();
  node = await Node.start('--dev-key', key.file);
  assert.ok((await fetch(`${node.url}/dev/company`, { method: 'POST' })).ok);
});
after(async () => {
  await node?.stop();
  await key?.remove();
});

/** A socket on which the test says each frame itself. */
class Wire {
  received = [];
  sent = [];
  #id = 0;

  constructor(url) {
    this.socket = new WebSocket(`${url.replace('http', 'ws')}/v1/stream`, 'rollcall.v1.json');
    this.socket.onmessage = ({ data }) => {
      this.received.push(JSON.parse(data));
      this.#wake?.();
    };
    this.opened = new Promise((resolve) => (this.socket.onopen = resolve));
    this.closed = new Promise((resolve) => (this.socket.onclose = resolve));
  }
  #wake;

  send(frame) {
    this.sent.push(frame);
    this.socket.send(JSON.stringify(frame));
  }

  async frame(matches, from = 0) {
    for (;;) {
      const found = this.received.slice(from).find(matches);
      if (found) return found;
      await new Promise((resolve) => (this.#wake = resolve));
    }
  }

  /** Sends a request until the node has time for it. */
  async ask(frame) {
    for (;;) {
      const id = ++this.#id;
      this.send({ ...frame, id });
      const answer = await this.frame((f) => f.id === id);
      if (answer.code !== 'publish_rate') return answer;
      await new Promise((resolve) => setTimeout(resolve, answer.retryAfterMs));
    }
  }
}

// The clock is read once, so that the focus entry has no length and the node lists it in `refused`.
const now = Date.now();
const hour = (n) => new Date(now + n * 3_600_000).toISOString();
const sources = [
  { source: 'client', availability: 'Available', idleMs: 0 },
  { source: 'calendar', entries: [{ kind: 'outOfOffice', start: hour(-1), end: hour(1), message: 'on the lake' }, { kind: 'focus', start: hour(2), end: hour(2) }] },
  { source: 'calendar', key: 'work', entries: [{ kind: 'meeting', start: hour(3), end: hour(4) }] },
  { source: 'calendar', key: 'work', clear: true },
  { source: 'call', key: 'c', parties: 3, presenting: true, duration: 'PT1H' },
  { source: 'call', key: 'c', clear: true },
  { source: 'app', key: 'a', availability: 'Busy', activity: 'InACall', duration: 'PT10M', user: ids.alice },
  { source: 'app', key: 'a', clear: true },
  { source: 'leave', key: 'ill', firstDay: hour(-24).slice(0, 10), lastDay: hour(24).slice(0, 10) },
  { source: 'location', key: 'manual', locationType: 'office', placeId: 'b1', duration: 'PT1H', endsWithDay: true },
  { source: 'leave', key: 'trip', start: hour(240), end: hour(264), note: 'Ask Bob' },
  { source: 'note', note: 'back at 3', data: { emoji: '🌴' }, pinned: true, duration: 'PT1H' },
  { source: 'preferred', availability: 'Busy', activity: 'Busy', duration: 'PT1H', showEnd: true, withoutDevice: true },
];

// The node takes a token for a minute after its end, and warns half a minute before that.
async function play() {
  const wire = new Wire(node.url);
  await wire.opened;
  const token = await node.token('--user', 'alice');
  wire.send({ type: 'hello', token: endingIn(token, -28, key.privateKey), endpoint: 'types', device: 'Web', session: 'gone', ack: 1, lazyAcks: true, unstoredList: true, movable: true, changeNotices: true, availability: 'Available', watchList: [] });
  const { time } = await wire.frame((f) => f.type === 'welcome');
  assert.equal((await wire.ask({ type: 'watch', add: [ids.carol], sentAt: time })).type, 'done');
  for (const source of sources) assert.equal((await wire.ask({ type: 'publish', ...source })).type, 'done', JSON.stringify(source));
  await wire.ask({ type: 'watch', add: [ids.alice, ids.dave], remove: [ids.carol], replace: true });
  const { seq } = await wire.frame((f) => f.type === 'batch' && f.items.some((item) => item.note));
  await wire.frame((f) => f.type === 'changed');
  wire.send({ type: 'ack', seq });
  wire.send({ type: 'ping' });
  assert.deepEqual((await wire.ask({ type: 'watch', add: [ids.bob, 'no one'] })).users, ['no one']);
  await wire.ask({ type: 'activity', active: false, asleep: true });
  assert.equal((await wire.ask({ type: 'activity', active: false, asleep: true, backgroundMs: -1 })).code, 'bad_request'); // a time would end the connection
  assert.equal((await wire.ask({ type: 'publish', source: 'note', note: 'x\u0007y' })).code, 'bad_note');
  while ((await wire.ask({ type: 'publish', source: 'note', note: 'quick', duration: 'PT1H' })).type !== 'done');
  for (let i = 0; i < 6; i++) wire.send({ type: 'publish', source: 'note', note: `${i}`, duration: 'PT1H' });
  await wire.frame((f) => f.type === 'error' && f.retryAfterMs);
  await wire.frame((f) => f.type === 'notice' && f.code === 'token_expiring');
  await wire.ask({ type: 'token', token });
  await wire.ask({ type: 'unwatch', users: [ids.dave] });
  await wire.ask({ type: 'watchGroup', watch: 'a', group: '*', offset: 0, size: 5, availabilities: [], orOnLeave: true, onLeave: false, locations: ['Office'] });
  const { type, watch } = await wire.frame((f) => f.type === 'group' && f.members);
  wire.received.push({ type, watch, error: { code: 'not_found', message: 'no group can be deleted here' } });
  await wire.ask({ type: 'unwatchGroup', watch: 'a' });
  await wire.ask({ type: 'activity', active: true });
  await wire.ask({ type: 'enterRoom', room: 'doc:7', size: 5, data: { name: 'Alice' }, dataAgeMs: 0, typing: true, listen: false, grant: token });
  await wire.frame((f) => f.type === 'room' && f.typing);
  await wire.ask({ type: 'enterRoom', room: 'doc:7', size: 5, listen: true });
  await wire.frame((f) => f.type === 'room' && f.left);
  wire.received.push({ type: 'room', room: 'doc:7', error: { code: 'forbidden', message: 'no grant can end here' } });
  wire.received.push({ type: 'room', room: 'doc:7', total: 0, partial: true }); // no node can be lost here
  await wire.ask({ type: 'leaveRoom', room: 'doc:7' });
  const api = new Api({ server: node.url, token: () => token });
  const days = [new Date(hour(72)).toLocaleDateString('en', { weekday: 'long', timeZone: 'UTC' }).toLowerCase()];
  await new Schedule(api).setWorkingHours({ timeZone: 'UTC', periods: [{ days, start: '09:00', end: '17:00' }] });
  wire.own = await api.read([ids.alice]);
  wire.why = await api.explain({ viewer: ids.bob, if: ['blocked'] });
  assert.equal(wire.why.viewer.rule, 'block');
  // The node frees a quiet client from its pings only after a while.
  while (!wire.received.some((f) => f.type === 'pong' && f.pingAfterMs)) {
    wire.send({ type: 'ping', quiet: true });
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  await wire.ask({ type: 'bye' });
  assert.equal((await wire.closed).code, 1000);
  await wire.frame((f) => f.type === 'pong');
  return wire;
}

/** A module that holds frames as values of the types, and compares the fields that were seen with those of the types. */
function moduleOf({ received, sent, own, why }, documented) {
  const fields = (values) => [...new Set(values.flatMap(Object.keys))].map((name) => JSON.stringify(name)).join(' | ');
  const kinds = [...new Set(received.map(({ type }) => type))];
  const items = [...received.flatMap((frame) => frame.items ?? []), ...own];
  const parts = ['note', 'outOfOffice', 'location', 'forced'];
  return `import type { ClientFrame, Presence, ServerFrame } from '../src/protocol.js';
import type { Explanation } from '../src/explanation.js';
export const why: Explanation = ${JSON.stringify(why, null, 1)};
export const received: ServerFrame[] = ${JSON.stringify([...received, ...documented], null, 1)};
export const sent: ClientFrame[] = ${JSON.stringify(sent, null, 1)};
export const own: Presence[] = ${JSON.stringify(own, null, 1)};
type Fields<T> = T extends T ? keyof T : never;
type NeverSeen<T, Seen> = Exclude<Fields<T>, Seen | 'userName' | 'unknown'>; // names.test.mjs sees those
export const neverSeen: [
  ${kinds.map((kind) => `NeverSeen<Extract<ServerFrame, { type: '${kind}' }>, ${fields([...received, ...documented].filter(({ type }) => type === kind))}>`).join(',\n  ')},
  NeverSeen<Presence, ${fields(items)}>,
  ${parts.map((part) => `NeverSeen<NonNullable<Presence['${part}']>, ${fields(items.map((item) => item[part] ?? {}))}>`).join(',\n  ')},
  NeverSeen<ClientFrame, ${fields(sent)}>,
][number][] = ['nothing' as never];
export const none: [(typeof neverSeen)[number]] extends [never] ? true : (typeof neverSeen)[number] = true;
`;
}

test('the types are what a node sends and takes', async () => {
  const wire = await play();
  const documented = [...(await text('docs/protocol.md')).matchAll(/^\| `(\{"type":"notice".*?\})` \|/gm)].map((row) => JSON.parse(row[1]));
  assert.equal(documented.length, 2);
  const file = new URL('./recorded.gen.ts', import.meta.url);
  const compile = async (source) => {
    await writeFile(file, source);
    const options = ['--ignoreConfig', '--noEmit', '--strict', '--skipLibCheck', '--target', 'es2022', '--module', 'esnext', '--moduleResolution', 'bundler'];
    const tsc = fileURLToPath(new URL('../node_modules/typescript/bin/tsc', import.meta.url));
    return promisify(execFile)(process.execPath, [tsc, ...options, fileURLToPath(file)]).then(() => '', ({ stdout }) => stdout);
  };
  try {
    assert.equal(await compile(moduleOf(wire, documented)), '');
    wire.received.push({ type: 'pong', shoeSize: 43 });
    assert.match(await compile(moduleOf(wire, documented)), /shoeSize/, 'a field that the types lack is found');
  } finally {
    await rm(file, { force: true });
  }
});

test('the lists are those of the node', async () => {
  const values = await text('presence/values.go');
  const names = (list) => new RegExp(`${list} = \\[\\]string\\{([^}]*)\\}`).exec(values)[1].match(/\w+/g).sort();
  assert.deepEqual([...availabilities].sort(), names('availabilityNames'));
  assert.deepEqual([...activities].sort(), values.match(/(?<=Act\w+: +\{name: ")\w+/g).sort());
  const limits = await text('docs/limits.md');
  const codes = new Set(limits.match(/`[a-z]+_[a-z_]+`/g).map((code) => code.slice(1, -1)));
  for (const code of [...nodeErrors, 'slow_consumer']) codes.delete(code); // that one is the reason of a close frame
  assert.deepEqual([...codes], [], 'codes of docs/limits.md that the types lack');
  const closing = /### Close codes\n([^#]*)/.exec(await text('docs/protocol.md'))[1];
  assert.deepEqual(Object.keys(closeCodes), closing.match(/^\|[ \d,]+\|/gm).join().match(/\d{4}/g).sort());
});
