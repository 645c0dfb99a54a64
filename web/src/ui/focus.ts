// Keeps the keyboard's place when the control that has the focus is removed, as with the row of a cancelled plan.

/** An element around the focused control, or that control, with its position among its siblings. */
interface Step {
  element: HTMLElement;
  index: number;
}

/** From the focused control outwards. */
let path: Step[] = [];

function pathTo(element: HTMLElement): Step[] {
  const parent = element.parentElement;
  return parent ? [{ element, index: [...parent.children].indexOf(element) }, ...pathTo(parent)] : [];
}

/** Returns the button of the row that has taken a removed one's place, or else the nearest part that is still shown. */
function successor(): HTMLElement | undefined {
  const kept = path.findIndex(({ element }) => element.isConnected);
  const parent = path[kept]!.element;
  const rows = parent.matches('ul') ? [...parent.children] : [];
  const row = rows[path[kept - 1]!.index] ?? rows.at(-1);
  const button = [...(row?.querySelectorAll('button') ?? [])].at(-1);
  if (button) return button;
  const part = path.slice(kept).find(({ element }) => element.offsetHeight > 0)?.element;
  if (part && part.tabIndex < 0) part.tabIndex = -1;
  return part;
}

export function keepFocus(): void {
  document.addEventListener('focusin', ({ target }) => (path = pathTo(target as HTMLElement)));
  // A click on the background gives up the focus on purpose.
  document.addEventListener('pointerdown', () => (path = []), true);
  new MutationObserver(() => {
    if (!path[0] || path[0].element.isConnected) return;
    const next = document.activeElement === document.body ? successor() : undefined;
    path = [];
    next?.focus({ preventScroll: true });
  }).observe(document.body, { childList: true, subtree: true });
}
