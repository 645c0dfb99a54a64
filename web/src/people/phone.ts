// Makes a link of a phone number. It is a bundle of its own, because the numbering plans are large and few visits need them.

import { isSupportedCountry, parsePhoneNumberFromString } from 'libphonenumber-js/min';

/**
 * Returns the `tel:` URL of the first number in a text, or undefined unless that number is understood whole. A national
 * number is judged by the plan of `region`, and dialled as it is written.
 */
export function telephoneLink(phone: string, region = ''): string | undefined {
  const [first = ''] = phone.split(/(?<=(?:\d\D*){7})(?:[/|]|[;,]\s*(?=(?:\D*\d){7})|\bor\b|\boder\b)/);
  const text = first.trim().replace(/^00/, '+');
  const defaultCountry = isSupportedCountry(region) ? region : undefined;
  const number = parsePhoneNumberFromString(text, { defaultCountry, extract: false });
  if (!number?.isPossible()) return undefined;
  if (/^\(?\+/.test(text)) return number.getURI();
  const digits = text.replace(/\D/g, '');
  const at = digits.indexOf(number.nationalNumber);
  if (at < 0) return undefined;
  return `tel:${digits.slice(0, at)}${number.nationalNumber}${number.ext ? `;ext=${number.ext}` : ''}`;
}
