// Finds links in users' text. No DOM.

/** Splits a text at its http and https addresses. Punctuation after an address is not part of it. */
export function splitLinks(text: string): { text: string; link: boolean }[] {
  return text.split(/(\bhttps?:\/\/[^\s<>"]*[^\s<>".,;:!?)'’”])/i).map((part, i) => ({ text: part, link: i % 2 === 1 })).filter((part) => part.text);
}

/** Returns the `tel:` URL of a number as directories write it, such as "+49 (0)30 1234 x56". */
export function telephoneLink(phone: string): string | undefined {
  const [number = '', extension] = phone.replace(/^(\+\d+\s*)\(0\)/, '$1').split(/(?:x|ext[.=]?)\s*(?=\d+$)/i);
  const digits = number.replace(/[^\d+]/g, '');
  return digits ? `tel:${digits}${extension ? `;ext=${extension}` : ''}` : undefined;
}
