const listenersBySignal = new WeakMap<AbortSignal, Set<() => void>>();

function notify({ target }: Event): void {
  for (const listener of listenersBySignal.get(target as AbortSignal) ?? []) {
    listener();
  }
}

/**
 * Listens until the returned function is called. All callers share one listener of the signal, because Node.js warns of
 * a leak at the eleventh.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const listeners = listenersBySignal.get(signal) ?? new Set();
  listenersBySignal.set(signal, listeners.add(listener));
  signal.addEventListener('abort', notify);
  return () => {
    listeners.delete(listener);
    if (listeners.size === 0) {
      signal.removeEventListener('abort', notify);
    }
  };
}
