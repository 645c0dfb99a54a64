// Finds links in users' text. No DOM.

/** Splits a text at its http and https addresses. Punctuation after an address is not part of it. */
export function splitLinks(text: string): { text: string; link: boolean }[] {
  return text.split(/(\bhttps?:\/\/[^\s<>"]*[^\s<>".,;:!?)'’”])/i).map((part, i) => ({ text: part, link: i % 2 === 1 })).filter((part) => part.text);
}

/** Fills in the operator's template for a chat with a person. `{local}` is the part of the mail address before the @. */
export function chatLink(template: string, mail: string): string {
  return template.replace(/\{(mail|local)\}/g, (_, name) => encodeURIComponent(name === 'mail' ? mail : mail.split('@')[0]!).replace('%40', '@'));
}
