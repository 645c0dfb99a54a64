// Registers the service worker, which browsers offer on https and on localhost.

interface TrustedTypes {
  createPolicy(name: string, rules: { createScriptURL(): string }): { createScriptURL(url: string): string };
}

export function registerWorker(): void {
  const { trustedTypes } = globalThis as { trustedTypes?: TrustedTypes };
  const url = trustedTypes?.createPolicy('worker', { createScriptURL: () => 'sw.js' }).createScriptURL('') ?? 'sw.js';
  navigator.serviceWorker?.register(url).catch(() => {}); // the page works without it
}
