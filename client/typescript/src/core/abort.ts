// All calls on one signal share one listener. Node warns at the eleventh listener of a signal, and
// searches them all whenever one is added.
const watchers = new WeakMap<AbortSignal, Set<() => void>>();

function notify(this: AbortSignal): void {
  for (const callback of watchers.get(this) ?? []) callback();
}

/** Calls back when the signal aborts, until the same arguments are passed to unwatch. */
export function watch(signal: AbortSignal, callback: () => void): void {
  const callbacks = watchers.get(signal) ?? new Set();
  if (callbacks.size === 0) {
    watchers.set(signal, callbacks);
    signal.addEventListener("abort", notify);
  }
  callbacks.add(callback);
}

export function unwatch(signal: AbortSignal, callback: () => void): void {
  const callbacks = watchers.get(signal);
  if (callbacks?.delete(callback) && callbacks.size === 0) {
    signal.removeEventListener("abort", notify);
  }
}
