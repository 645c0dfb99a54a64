// The page's language. To add one, translate en.ts into a new file and list it in `languages`.

import { SavedStore } from '../store.js';
import { de } from './de.js';
import { en, type Texts } from './en.js';
import { causeOf, type Failure } from './errors.js';

export const languages: Record<string, Texts> = { en, de };

/** The language that the user has chosen, or '' for the browser's. */
export const language = new SavedStore('language', '');

/** The texts of the current language. */
export let texts = en;
/** The current language in the browser's regional variant, which decides between 15:00 and 3:00 PM. */
export let locale = 'en';

function apply(): void {
  const base = (tag: string) => tag.split('-')[0]!;
  const asked = new URLSearchParams(location.hash.slice(1)).get('lang') ?? '';
  const code = [asked, language.value, ...navigator.languages].map(base).find((tag) => Object.hasOwn(languages, tag)) ?? 'en';
  texts = languages[code]!;
  locale = navigator.languages.find((tag) => base(tag) === code && /^[a-z]+(-[a-z\d]+)*$/i.test(tag)) ?? code;
  if (code === 'en' && base(navigator.language) !== 'en') locale = 'en-GB'; // has a 24-hour clock, as most other languages do
  document.documentElement.lang = code;
}

apply();
const stopFollowing = language.subscribe(apply);

/** Replaces the texts for good, whatever the browser's language. It is for a page that exists only in English. */
export function fixEnglish(fixed: Texts): void {
  stopFollowing();
  texts = fixed;
  locale = 'en-GB'; // the node's own sentences have a 24-hour clock
  document.documentElement.lang = 'en';
}

export type TextName = keyof Texts;

/** Returns a text with its placeholders, such as `{name}`, filled in. */
export function t(name: TextName, values: Record<string, string | number> = {}): string {
  return texts[name].replace(/\{(\w+)\}/g, (_, key: string) => {
    const value = values[key] ?? '';
    return typeof value === 'number' ? value.toLocaleString(locale) : value;
  });
}

/** Returns the cause of an error, to follow a colon. */
export const reasonOf = (error: Failure): string => (error.code ? t(causeOf(error), { detail: error.message }) : error.message);

/** Returns a sentence which says that something has failed, and why. */
export const failureText = (error: Failure): string => t('failed', { reason: reasonOf(error) });
