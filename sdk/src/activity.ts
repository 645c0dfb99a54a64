// Detects user input on this device, and follows the page's lifecycle.

const REPORT_EVERY = 30_000; // ms between activity reports while there is input; the node shows a user as idle only after minutes

const SIGNS = ['pointerdown', 'pointermove', 'keydown', 'wheel', 'touchstart'];

/**
 * Calls `used` at the first input and then at most every 30 s, without missing the last input. Returns a function that
 * stops listening.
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
  const ends = [...SIGNS, 'visibilitychange'].map((sign) => listen(target, sign, seen));
  return () => {
    clearTimeout(timer);
    ends.forEach((end) => end());
  };
}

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
