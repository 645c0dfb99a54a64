// The page's translations, and the links that it makes of users' text; no browser.
import { expect, test } from '@playwright/test';
import { de } from '../../web/src/language/de';
import { en } from '../../web/src/language/en';
import { startOfDay } from '../../web/src/language/zones';
import { splitLinks } from '../../web/src/people/links';
import { telephoneLink } from '../../web/src/people/phone';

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
  const links: [string, string, string?][] = [
    ['+49 (0)30 1234-56', '', 'tel:+4930123456'],
    ['(416) 555 0100 x12', 'CA', 'tel:4165550100;ext=12'],
    ['030/123 ext. 4', 'DE', 'tel:030123;ext=4'],
    ['030 5550 102 / 0171 5550 102', 'DE', 'tel:0305550102'],
    ['0049 (0)30 5550108', '', 'tel:+49305550108'],
    ['+1 555 555 0109 ext: 7', '', 'tel:+15555550109;ext=7'],
    ['604-555-0103 Local 212', 'CA'],
    ['none', 'DE'],
  ];
  for (const [text, region, link] of links) expect(telephoneLink(text, region), text).toBe(link);
});

test('a day begins at its first moment, also where summer time skips or repeats midnight', () => {
  expect(startOfDay('2024-03-31', 'Europe/Berlin')).toEqual(new Date('2024-03-31T00:00+01:00'));
  expect(startOfDay('2024-09-08', 'America/Santiago')).toEqual(new Date('2024-09-08T01:00-03:00'));
  expect(startOfDay('2024-04-07', 'America/Santiago')).toEqual(new Date('2024-04-07T00:00-04:00'));
  expect(startOfDay('2024-11-03', 'America/Havana')).toEqual(new Date('2024-11-03T00:00-04:00'));
});
