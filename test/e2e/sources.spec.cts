// What the page remembers of its calls and calendar entries; no browser.
import { expect, test } from '@playwright/test';
import { Sources } from '../../web/src/developer/sources';

const store = (text: string) => ({ getItem: () => text, setItem: (_: string, value: string) => void (text = value) });

test('the store of the browser may hold garbage', () => {
  for (const text of ['{"call":null,"meeting":7}', '{"focus', 'null'])
    expect(new Sources('', store(text), async () => {}).running(0)).toEqual({});
});

test('clicks that are faster than the node take nothing back', async () => {
  const published: unknown[] = [];
  const sources = new Sources('', store('{}'), (source) =>
    Promise.resolve(published.push('entries' in source ? source.entries.map((e) => e.kind) : 'clear')),
  );
  await Promise.all([
    sources.toggle('focus', 60_000, 0),
    sources.clear(),
    sources.toggle('outOfOffice', 60_000, 0),
    sources.toggle('meeting', 60_000, 0),
  ]);
  expect(published).toEqual([['focus'], 'clear', 'clear', ['outOfOffice'], ['meeting', 'outOfOffice']]);
});
