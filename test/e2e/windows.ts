// Windows of people, and what the specs look at in them. Every window fails its test on an error in its console, which is
// where a break of the content security policy shows.
import { Browser, BrowserContextOptions, ConsoleMessage, Locator, Page, test as base, expect } from '@playwright/test';
import { Node } from './node';

export class Window {
  readonly problems: string[] = [];

  constructor(readonly page: Page) {
    page.on('pageerror', (err) => this.problems.push(String(err)));
    page.on('console', (message) => {
      if (message.type() === 'error' && !lostConnection.test(message.text()) && !repeatedBlock(message) && !repeatedRead(message)) this.problems.push(message.text());
    });
  }

  get link(): Locator {
    return this.page.locator('#link');
  }

  get status(): Locator {
    return this.page.locator('#you-words');
  }

  get counts(): Locator {
    return this.page.locator('.count:not([data-count="0"])');
  }

  row(login: string): Locator {
    return this.page.locator('.row').filter({ has: this.page.locator('.name', { hasText: login }) });
  }

  statusOf(login: string): Locator {
    return this.row(login).locator('.status');
  }

  button(name: string): Locator {
    return this.page.getByRole('button', { name, exact: true });
  }

  /** The chip that counts people who are, for example, `available` or `remote`. */
  filter(words: string): Locator {
    return this.page.getByRole('group', { name: 'Filters' }).getByRole('button', { name: words });
  }

  get names(): Locator {
    return this.page.locator('.row .name');
  }

  get noteField(): Locator {
    return this.page.getByLabel('Note').and(this.page.locator('input, textarea'));
  }

  async openDeveloperTools(): Promise<void> {
    if (!(await this.page.locator('.developer[open]').count())) await this.page.getByText('Developer tools').click();
  }

  async share(note: string): Promise<void> {
    await this.noteField.fill(note);
    await this.button('Share note').click();
  }
}

// What a browser prints when the node is away; tests that kill it expect that.
const lostConnection = /WebSocket connection|WebSocket is already in CLOSING|ERR_CONNECTION_|ERR_SOCKET_NOT_CONNECTED|ERR_EMPTY_RESPONSE/;

// A block, like a favourite or a setting, must be dated after the user's last change. A slow page dates it too early, gets 503 `moved`, and the SDK repeats it.
const repeatedBlock = (message: ConsoleMessage): boolean => message.text().includes('503') && /\/v1\/me\/(blocks|profile|favourites|settings|plans|working-hours)/.test(message.location().url);

// Each tab reads its user's status after a change. A test can click faster than the limit of reads allows; the SDK then repeats the read.
// The check of calendar links, two seconds after a page opens, shares that limit.
const repeatedRead = (message: ConsoleMessage): boolean => message.text().includes('429') && ['/v1/presence', '/v1/me/connectors'].includes(new URL(message.location().url).pathname);

/** `login` may have a fragment; without one the window shows the demo accounts. `beside` makes it another tab of that window's browser. */
type Open = (login: string, options?: BrowserContextOptions & { prepare?: (page: Page) => Promise<unknown>; beside?: Window }) => Promise<Window>;

export const test = base.extend<{ open: Open; node: Node }>({
  node: async ({}, use) => {
    const node = await Node.start();
    await use(node);
    await node.stop();
  },
  open: async ({ browser, node }, use) => {
    const opened: Window[] = [];
    await use(async (login, { prepare, beside, ...options } = {}) => {
      const window = beside ? new Window(await beside.page.context().newPage()) : await openWindow(browser, options);
      opened.push(window);
      await prepare?.(window.page);
      await window.page.goto(`${node.url}/${/^[^#]/.test(login) ? '?as=' : ''}${login}${login.includes('#') ? '' : '#accounts'}`);
      return window;
    });
    for (const window of opened) {
      await window.page.context().close();
      // A node that starts again answers 503 for a moment, and an open page may ask just then.
      const unexpected = window.problems.filter((text) => node.starts === 1 || !text.includes('status of 503'));
      expect(unexpected, 'errors in the console').toEqual([]);
    }
  },
});

async function openWindow(browser: Browser, options: BrowserContextOptions): Promise<Window> {
  // The service worker is slow to install, so a test that depends on it must allow it.
  const context = await browser.newContext({ viewport: { width: 1180, height: 800 }, locale: 'en-GB', serviceWorkers: 'block', ...options });
  return new Window(await context.newPage());
}

/** Both windows are connected and see each other's state: a change from here on is a change, not a snapshot. */
export async function connected(...windows: Window[]): Promise<void> {
  for (const window of windows) {
    await expect(window.link).toHaveAttribute('data-status', 'connected');
    await expect(window.counts.last()).toHaveText(/available|busy|away|offline/);
    await expect(window.status).not.toHaveText('Status unknown');
  }
}

/** Tells a page that it is hidden or visible. A headless browser hides none. */
export function setHidden({ page }: Window, hidden: boolean): Promise<void> {
  return page.evaluate((value) => {
    Object.defineProperty(document, 'hidden', { value, configurable: true });
    Object.defineProperty(document, 'visibilityState', { value: value ? 'hidden' : 'visible', configurable: true });
    document.dispatchEvent(new Event('visibilitychange'));
  }, hidden);
}

export { expect };
