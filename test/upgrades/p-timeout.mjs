/** What earlier releases use of the package p-timeout, which Trunkline no longer depends on. */
export default function pTimeout(promise, { milliseconds, fallback, message }) {
  const expiry = Promise.withResolvers();
  const timer = setTimeout(expiry.resolve, milliseconds);
  const expired = expiry.promise.then(() => {
    if (fallback !== undefined || message === false) {
      return fallback?.();
    }
    throw message instanceof Error ? message : new Error(message ?? 'Promise timed out');
  });
  return Promise.race([promise, expired]).finally(() => clearTimeout(timer));
}
