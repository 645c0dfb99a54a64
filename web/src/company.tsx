// The company's name, logo and chat link, which its administrator sets.

import { useEffect } from 'preact/hooks';
import { useConnection, useLoaded } from './connection.js';
import { Store, useStore } from './store.js';

interface Company {
  name?: string;
  /** A data: URL. */
  logo?: string;
  /** The template for `chatLink`. */
  chat?: string;
}

export const company = new Store<Company>({});

/** Reads what a node tells a visitor who is not signed in. After a failure the page keeps what it has. */
export function readPublicCompany(): void {
  fetch('v1/company')
    .then(async (got) => got.ok && company.set((await got.json()) as Company))
    .catch(() => {});
}

/** Follows the company of the connection's token. */
export function useCompanyReads(): void {
  const { api } = useConnection().client;
  const { value } = useLoaded(() => api.call<Company>('GET', '/v1/company'), [], 'directory');
  useEffect(() => value && company.set(value), [value]);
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
