// The page's translations, and the links that it makes of users' text; no browser.
import { expect, test } from '@playwright/test';
import { de } from '../../web/src/language/de';
import { en } from '../../web/src/language/en';
import { splitLinks, telephoneLink } from '../../web/src/people/links';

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
  expect(['+49 (0)30 1234-56', '(416) 555 0100 x12', '030/123 ext. 4', 'none'].map(telephoneLink)).toEqual([
    'tel:+4930123456',
    'tel:4165550100;ext=12',
    'tel:030123;ext=4',
    undefined,
  ]);
});
