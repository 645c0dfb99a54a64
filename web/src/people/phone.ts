// Makes links of phone numbers. It is a bundle of its own, because the numbering plans are large and few visits need them.

import { parsePhoneNumberFromString } from 'libphonenumber-js/min';

export interface PhonePart {
  text: string;
  /** A `tel:` URL, if the text is a number. */
  url?: string;
}

const COMPLETE = 7; // digits without prefixes from which a number is more than an area code
const LONGEST = 15; // digits

const SEPARATORS = /\s*(?:[/|;,\n]|\bor\b|\boder\b)\s*|\s+(?=\(?\+)/g;
const NUMBER =
  /^(\(?\+?[\d\s()./\p{Pd}−]+?)(?:[\s,;]*(?:x|ext|extn|extension|dw|durchwahl|#|,|;)[\s.:=]*(\d{1,6}))?$/iu;
/** Where several carriers compete, 001, 0011, 002 and others are whole prefixes, which a country code follows. */
const CARRIER_PREFIX = /^00(?:11?|\d(?=\D))/;

const digitsOf = (text: string) => text.replace(/\D/g, '');

function international(text: string) {
  const number = parsePhoneNumberFromString(`+${digitsOf(text.replace('(0)', ''))}`);
  return number?.isPossible() ? number.number : undefined;
}

/** Returns what to dial. A number whose country is not certain is dialled as it is written. */
function dialled(number: string): string | undefined {
  const digits = digitsOf(number);
  if (/^\(?\+/.test(number)) return international(number);
  if (CARRIER_PREFIX.test(number) && international(number.replace(CARRIER_PREFIX, ''))) return digits;
  if (digits.startsWith('00')) return international(number.replace('00', ''));
  const lacksPlus = /\d\s*\(0\)/.test(number);
  return digits.length >= 3 && digits.length <= LONGEST && !lacksPlus ? digits : undefined;
}

/** Reports whether each slash follows an area code, or a part of a number that is too short to be a number itself. */
function slashesAreInside(number: string): boolean {
  const last = number.lastIndexOf('/');
  if (last < 0) return true;
  if (!/^[(+0]/.test(number)) return /^\d{3}\s*\/\s*\d{3}\D?\d{4}$/.test(number); // "4711 / 4712" are two extensions
  const before = number.slice(0, last).replace('(0)', '');
  const country = /^\(?(\+|00)/.test(number) && parsePhoneNumberFromString(dialled(number) ?? '')?.countryCallingCode;
  return digitsOf(before).replace(/^0+/, '').length - (country ? country.length : 0) < COMPLETE;
}

/** Returns the URL of a text that is one number, with or without an extension. */
function urlOf(text: string): string | undefined {
  const plain = text.normalize('NFKC').replace(/\p{Cf}/gu, '');
  const [, number, extension] = NUMBER.exec(plain.trim()) ?? [];
  const target = number && slashesAreInside(number) && dialled(number);
  return target ? `tel:${target}${extension ? `;ext=${extension}` : ''}` : undefined;
}

/** Returns the numbers of a text with what stands between them, or undefined unless all of it is understood. */
function numbersOf(text: string, fewestDigits: number): PhonePart[] | undefined {
  const link = (part: string) => (digitsOf(part).length >= fewestDigits ? urlOf(part) : undefined);
  const whole = link(text);
  if (whole) return [{ text, url: whole }];
  // The last separator that ends a number is the right one: an earlier one may follow its area code.
  for (const { 0: between, index } of [...text.matchAll(SEPARATORS)].reverse()) {
    const first = text.slice(0, index);
    const url = link(first);
    if (!url) continue;
    const rest = numbersOf(text.slice(index + between.length), Math.min(COMPLETE, digitsOf(first).length));
    return rest && [{ text: first, url }, { text: between }, ...rest];
  }
}

/** Splits a directory's phone field into its numbers. It is split only if it is not one number, and all parts are numbers. */
export const splitPhones = (text: string): PhonePart[] => numbersOf(text, 0) ?? [{ text }];
