import { perProcess } from '../../core/library-copies.ts';
import { print } from './monitoring/log.ts';

/** How long a process has to close its pool and exit after its last consumer has stopped. */
const exitTimeoutMs = 2_000;

interface Subscription {
  callbacks: Set<() => void>;
  listener(): void;
}

/** All consumers share one listener per signal, because Node.js warns about the eleventh. Returns how to unsubscribe. */
export function onSignal(signal: NodeJS.Signals, callback: () => void): () => void {
  const { callbacks, listener } = perProcess(`signal.${signal}`, (): Subscription => {
    const callbacks = new Set<() => void>();
    return {
      callbacks,
      listener() {
        for (const each of [...callbacks]) {
          each();
        }
      },
    };
  });
  if (!process.listeners(signal).includes(listener)) {
    process.on(signal, listener);
  }
  let isSignaled = false;
  const onReceived = (): void => {
    isSignaled = true;
    callback();
  };
  callbacks.add(onReceived);
  return () => {
    callbacks.delete(onReceived);
    if (callbacks.size === 0) {
      process.off(signal, listener);
      // Nobody expects a user-defined signal to end the process.
      if (isSignaled && !signal.startsWith('SIGUSR')) {
        setTimeout(() => callbacks.size === 0 && explainSurvival(signal), exitTimeoutMs).unref();
      }
    }
  };
}

function explainSurvival(signal: NodeJS.Signals): void {
  print(
    `The consumers have stopped on ${signal}, but the process is still running, because stopOnSignals replaces the default exit. Unless they are already closing, close your HTTP server and pools when run() resolves.`,
  );
}
