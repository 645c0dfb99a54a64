/** Calls a callback of the app. An exception is reported but not propagated to the caller. */
export function notify<T>(callback: ((value: T) => void) | undefined, value: T): void {
  try {
    callback?.(value);
  } catch (err) {
    (globalThis.reportError ?? console.error)(err);
  }
}
