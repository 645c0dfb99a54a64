// What the elements have in common: the client and the texts of the page, and a shadow root that is theirs.

import type { Client } from '../client.js';
import { sheet } from './dom.js';
import { signStyle } from './sign.js';
import { english, type Texts } from './texts.js';

const common = `${signStyle}[hidden], :host([hidden]) { display: none !important; }`;

const page: { client?: Client; texts: Texts; elements: Set<PresenceElement> } = { texts: english, elements: new Set() };

/** Gives the elements of this page their client, and texts in the page's language. */
export function use(client: Client | undefined, { texts }: { texts?: Partial<Texts> } = {}): void {
  page.client = client;
  if (texts) page.texts = { ...english, ...texts };
  page.elements.forEach((element) => element.refresh());
}

// A server that renders a page imports this module too, and has no DOM.
const Base: typeof HTMLElement = globalThis.HTMLElement ?? Object;

export abstract class PresenceElement extends Base {
  #client?: Client;
  #ends: (() => void)[] = [];
  /** The language around the element, for the order of names, numbers and times. */
  protected locale?: string;
  protected readonly root = this.attachShadow({ mode: 'open', delegatesFocus: true });

  /** The client of this element alone; by default that of the page. */
  get client(): Client | undefined {
    return this.#client ?? page.client;
  }

  set client(client: Client | undefined) {
    this.#client = client;
    this.refresh();
  }

  protected get texts(): Texts {
    return page.texts;
  }

  connectedCallback(): void {
    page.elements.add(this);
    // A property that was set before the element was defined hides its setter.
    for (const name of ['client', 'people', 'presence']) {
      const early = Object.getOwnPropertyDescriptor(this, name);
      if (early && Reflect.deleteProperty(this, name)) Reflect.set(this, name, early.value);
    }
    this.refresh();
  }

  disconnectedCallback(): void {
    page.elements.delete(this);
    this.#end();
  }

  attributeChangedCallback(): void {
    this.refresh();
  }

  /** Begins anew, with the present client, texts and attributes. */
  refresh(): void {
    this.#end();
    if (!this.isConnected) return;
    this.locale = localeOf(this.closest<HTMLElement>('[lang]')?.lang);
    this.render();
    if (this.client) this.#ends = this.follow(this.client);
  }

  /** Replaces the element's style and content. */
  protected draw(style: string, ...content: Node[]): void {
    this.root.adoptedStyleSheets = [sheet(common), sheet(style)];
    this.root.replaceChildren(...content);
  }

  /** Draws the element as it is without any news. */
  protected abstract render(): void;
  /** Follows the client; returns how to end that. */
  protected abstract follow(client: Client): (() => void)[];

  #end(): void {
    this.#ends.splice(0).forEach((end) => end());
  }
}

// The browser's own variant of the page's language knows whether its user reads 15:00 or 3:00 PM.
function localeOf(lang = ''): string | undefined {
  if (navigator.language.startsWith(`${lang}-`)) return undefined;
  try {
    return Intl.getCanonicalLocales(lang.replace('_', '-'))[0];
  } catch {
    return undefined;
  }
}
