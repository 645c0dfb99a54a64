// The company's name, logo and chat link, which its administrator sets.

import { useEffect } from 'preact/hooks';
import { useConnection } from './connection.js';
import { Store, useStore } from './store.js';

interface Company {
  name?: string;
  /** A data: URL. */
  logo?: string;
  /** The template for `chatLink`. */
  chat?: string;
}

export const company = new Store<Company>({});

/** After a failure the page keeps what it has. */
function take(answer: Promise<Response>): void {
  answer.then(async (got) => got.ok && company.set((await got.json()) as Company)).catch(() => {});
}

/** Reads what a node tells a visitor who is not signed in. */
export const readPublicCompany = (): void => take(fetch('v1/company'));

/** Reads the company of the connection's token after each connect, and again every `ms` if that is given. */
export function useCompanyReads(ms?: number): void {
  const { client, connects } = useConnection();
  const count = useStore(connects);
  useEffect(() => {
    if (!count) return;
    const read = () => take(client.api.get('/v1/company'));
    const timer = ms && setInterval(read, ms);
    read();
    return () => clearInterval(timer);
  }, [client, count, ms]);
}

export const useCompanyName = (): string => useStore(company).name ?? 'Rollcall';

/** Sets the tab's title, which ends with the company's name. */
export function useTitle(...parts: string[]): void {
  const title = [...parts, useCompanyName()].join(' · ');
  useEffect(() => void (document.title = title), [title]);
}

/** A logo that is much wider than high spells the name, which then need not stand beside it. */
export const logoHasName = new Store(false);

export function Logo() {
  const { logo } = useStore(company);
  return (
    <img
      class={logo ? 'logo own' : 'logo'}
      src={logo ?? 'assets/icon.svg'}
      alt=""
      onLoad={({ currentTarget: image }) => logoHasName.set(image.naturalWidth > 2.5 * image.naturalHeight)}
    />
  );
}
