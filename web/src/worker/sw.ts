// The service worker. It keeps the page's own files, so that an installed page or a wall display also opens while the
// node is away. The node's copy always goes first, and no presence, name or token is ever stored.

// The types of workers cannot be loaded together with those of the DOM.
interface WorkerEvent {
  request: Request;
  notification: Notification;
  respondWith(response: Promise<Response>): void;
  waitUntil(work: Promise<unknown>): void;
}

const worker = globalThis as unknown as {
  registration: ServiceWorkerRegistration;
  clients: { matchAll(): Promise<{ focus(): Promise<unknown> }[]>; openWindow(url: string): Promise<unknown> };
  skipWaiting(): Promise<void>;
  addEventListener(name: string, listener: (event: WorkerEvent) => void): void;
};

const { scope } = worker.registration;
const files = ['.', 'assets/app.js', 'assets/style.css', 'assets/icon.svg'].map((path) => new URL(path, scope).href);

async function serve(request: Request, file: string): Promise<Response> {
  const answer = await fetch(request).catch(() => Response.error());
  try {
    const cache = await caches.open(scope);
    if (answer.ok) await cache.put(file, answer.clone());
    else if (answer.type === 'error' || answer.status >= 500) return (await cache.match(file)) ?? answer;
  } catch {
    // The storage is full or forbidden.
  }
  return answer;
}

worker.addEventListener('install', (event) => event.waitUntil(caches.open(scope).then((cache) => cache.addAll(files)).then(() => worker.skipWaiting())));

worker.addEventListener('fetch', (event) => {
  const file = event.request.url.replace(/[?#].*/, '');
  if (event.request.method === 'GET' && files.includes(file)) event.respondWith(serve(event.request, file));
});

worker.addEventListener('notificationclick', (event) => {
  event.notification.close();
  event.waitUntil(worker.clients.matchAll().then(([page]) => page?.focus() ?? worker.clients.openWindow(scope)));
});

export {};
