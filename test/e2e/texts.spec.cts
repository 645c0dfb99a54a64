// The page's translations, and the links that it makes of users' text; no browser.
import { expect, test } from '@playwright/test';
import { de } from '../../web/src/language/de';
import { en } from '../../web/src/language/en';
import { startOfDay } from '../../web/src/language/zones';
import { splitLinks } from '../../web/src/people/links';
import { splitPhones } from '../../web/src/people/phone';

test('a translation has the placeholders of the English text', () => {
  const placeholders = (texts: Record<string, string>) =>
    Object.fromEntries(Object.entries(texts).map(([name, text]) => [name, text.match(/\{\w*\}/g)?.sort()]));
  expect(placeholders(de)).toEqual(placeholders(en));
});

test('only web addresses become links, and no text is lost', () => {
  const note = 'See https://example.com/a?b=1, (http://example.org). Not javascript:alert(1) or data:text/html,x';
  const parts = splitLinks(note);
  expect(parts.filter(({ link }) => link).map(({ text }) => text)).toEqual([
    'https://example.com/a?b=1',
    'http://example.org',
  ]);
  expect(parts.map(({ text }) => text).join('')).toBe(note);
});

test('telephone numbers can be dialled as directories write them', () => {
  const links: Record<string, string> = {
    '+49 (0)30 1234-56': '+4930123456',
    '(416) 555 0100 x12': '4165550100;ext=12',
    '030/123 ext. 4': '030123;ext=4',
    '0049 (0)30 5550108': '+49305550108',
    '+1 555 555 0109 ext: 7': '+15555550109;ext=7',
    '+49 (0)7531 / 55-0101': '+497531550101',
    '0049 6221/5550102': '+4962215550102',
    '+49 33203 / 50103': '+493320350103',
    '+43 (0)2236/50104': '+43223650104',
    '0171/555/0102': '01715550102',
    '416/555-0100': '4165550100',
    '\u202a＋44 20 7946‑0123\u202c': '+442079460123',
    '001 416 555 0100': '+14165550100',
    '001 65 6555 0123': '0016565550123', // Singapore from Hong Kong, or Florida from Europe
    '030 5550 102 / 0171 5550 102': '0305550102 01715550102',
    '030/5550102 / 0171/5550102': '0305550102 01715550102',
    '+49 30 5550100 +49 171 5550102': '+49305550100 +491715550102',
    '+1 416 555 0100, +1 416 555 0101; 416 555 0102': '+14165550100 +14165550101 4165550102',
    '4711 / 4712': '4711 4712',
    '+49 30 5550100 / 101': '',
    '49 (0)30 5550100': '',
    '604-555-0103 Local 212': '',
    none: '',
  };
  for (const [cell, numbers] of Object.entries(links)) {
    const parts = splitPhones(cell);
    expect.soft(parts.flatMap(({ url }) => url?.slice('tel:'.length) ?? []).join(' '), cell).toBe(numbers);
    expect(parts.map(({ text }) => text).join('')).toBe(cell);
  }
});

test('a day begins at its first moment, also where summer time skips or repeats midnight', () => {
  expect(startOfDay('2024-03-31', 'Europe/Berlin')).toEqual(new Date('2024-03-31T00:00+01:00'));
  expect(startOfDay('2024-09-08', 'America/Santiago')).toEqual(new Date('2024-09-08T01:00-03:00'));
  expect(startOfDay('2024-04-07', 'America/Santiago')).toEqual(new Date('2024-04-07T00:00-04:00'));
  expect(startOfDay('2024-11-03', 'America/Havana')).toEqual(new Date('2024-11-03T00:00-04:00'));
});
