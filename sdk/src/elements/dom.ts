// Elements and styles are made without markup, so that they work under a content security policy with Trusted Types and
// without 'unsafe-inline'.

type Attributes = Record<string, string>;

function filled<E extends Element>(element: E, attributes: Attributes, children: (Node | string)[]): E {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

export function h<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, attributes: Attributes = {}, ...children: (Node | string)[]): HTMLElementTagNameMap[Tag] {
  return filled(document.createElement(tag), attributes, children);
}

export function svg(tag: string, attributes: Attributes, ...children: (Node | string)[]): SVGElement {
  return filled(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

/** The attributes of an element that an app can style with `::part(name)`. */
export function part(name: string, more: Attributes = {}): Attributes {
  return { part: name, class: name, ...more };
}

/** Sets an element's text only if it differs, which avoids a layout and a repeated screen reader announcement. */
export function write(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

const sheets = new Map<string, CSSStyleSheet>();

/** Returns a cached style sheet, shared by all elements with these rules. */
export function sheet(rules: string): CSSStyleSheet {
  let made = sheets.get(rules);
  if (!made) {
    made = new CSSStyleSheet();
    made.replaceSync(rules);
    sheets.set(rules, made);
  }
  return made;
}
