// Detects user input on this device, and follows the page's lifecycle.

const REPORT_EVERY = 30_000; // ms between activity reports while there is input; the node shows a user as idle only after minutes

const SIGNS = ['pointerdown', 'keydown', 'wheel', 'touchstart'];

/**
 * Calls `used` at the first input and then at most every 30 s, without missing the last input. Input in frames of the
 * same origin counts too. Returns a function that stops listening.
 */
export function followInput(used: () => void, target: Document = document): () => void {
  let reported = -Infinity;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const report = () => {
    timer = undefined;
    reported = Date.now();
    used();
  };
  const seen = () => {
    if (target.visibilityState === 'hidden' || timer !== undefined) return;
    const wait = reported + REPORT_EVERY - Date.now();
    if (wait <= 0) report();
    else timer = setTimeout(report, wait);
  };
  // Chromium also reports a resting pointer, when a page appears under it.
  let position: string | undefined;
  const moved = (event: Event) => {
    const [before, { screenX, screenY, movementX, movementY }] = [position, event as PointerEvent];
    position = `${screenX} ${screenY}`;
    if (before && (before !== position || movementX || movementY)) seen(); // a locked pointer keeps its position
  };
  const ends = new Map<Document, (() => void)[]>();
  const unfollow = (page: Document) => {
    ends.get(page)?.forEach((end) => end());
    ends.delete(page);
  };
  // Events do not leave a frame. A frame is found when it loads or takes the focus, which blurs the window around it.
  const follow = (page: Document | null | undefined): void => {
    if (!page?.defaultView) return;
    for (const known of ends.keys()) if (known === page || !known.defaultView) unfollow(known); // document.open() drops listeners
    ends.set(page, [
      ...[...SIGNS, ...(page === target ? ['visibilitychange'] : [])].map((sign) => listen(page, sign, seen)),
      listen(page, 'pointermove', moved),
      listen(page, 'load', (event) => follow(contentOf(event.target))),
      listen(page.defaultView, 'blur', (event) => {
        if (event.target !== page.defaultView) return;
        followFocus();
        setTimeout(followFocus); // some browsers set `activeElement` only after the event
      }),
    ]);
    page.querySelectorAll('iframe').forEach((frame) => follow(contentOf(frame)));
  };
  const followFocus = () => {
    for (let at = ends.size ? target.activeElement : null; at; at = (at.shadowRoot ?? contentOf(at))?.activeElement ?? null) follow(contentOf(at));
  };
  follow(target);
  return () => {
    clearTimeout(timer);
    [...ends.keys()].forEach(unfollow);
  };
}

// Returns the document of a frame, unless it has another origin.
const contentOf = (element: EventTarget | null) => (element as HTMLIFrameElement | null)?.contentDocument;

/** Listens to the page's lifecycle and network events. A hidden page keeps running, so it does not count as asleep. */
export function followLife(on: Record<'sleep' | 'wake' | 'check' | 'visibility' | 'offline' | 'hide' | 'show', () => void>): () => void {
  const ends = [
    listen(document, 'freeze', () => on.sleep()),
    listen(document, 'resume', () => on.wake()),
    listen(document, 'visibilitychange', () => on.visibility()),
    listen(document, 'visibilitychange', () => document.visibilityState === 'visible' && on.check()),
    listen(window, 'pagehide', () => on.hide()),
    listen(window, 'pageshow', (event) => (event as PageTransitionEvent).persisted && on.show()),
    listen(window, 'online', () => on.check()),
    listen(window, 'offline', () => on.offline()),
  ];
  return () => ends.forEach((end) => end());
}

function listen(target: EventTarget, name: string, run: (event: Event) => void): () => void {
  target.addEventListener(name, run, { passive: true, capture: true });
  return () => target.removeEventListener(name, run, { capture: true });
}
