// Node's reporter "spec", which also fails the run for a file without tests. The runner would count it as passed.
import { Readable } from 'node:stream';
import { spec } from 'node:test/reporters';

export default async function* report(events) {
  const empty = [];
  async function* watched() {
    for await (const event of events) {
      if (event.type === 'test:pass' && event.data.name.endsWith('.test.mjs')) empty.push(event.data.name);
      yield event;
    }
  }
  for await (const text of Readable.from(watched()).compose(new spec())) yield text;
  for (const file of empty) {
    process.exitCode = 1;
    yield `no test in ${file}\n`;
  }
}
