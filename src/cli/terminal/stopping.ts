const signals = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const;

/** Does work that ends soon after the first signal. The second one ends the process at once. */
export async function untilStopped<Result>(
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const stopping = new AbortController();
  const stop = () => {
    stopping.abort();
    ignore();
  };
  const ignore = () => {
    for (const signal of signals) {
      process.off(signal, stop);
    }
  };
  for (const signal of signals) {
    process.on(signal, stop);
  }
  try {
    return await work(stopping.signal);
  } finally {
    ignore();
  }
}
