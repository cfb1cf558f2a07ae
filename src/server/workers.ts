import cluster, { type Worker } from 'node:cluster';
import { once } from 'node:events';
import type { MonitoredServer } from './admin-server.ts';
import { checkListenAddress } from './listen-address.ts';
import { MonitoredWorkers, respondToPrimary } from './monitored-workers.ts';

/**
 * Workers are server processes that share one port. JavaScript runs on one core, so one process cannot use a machine
 * with many. The first process prepares the database, hands out connections, and answers no requests.
 *
 * All state is in the database, so workers are to each other like servers on different machines.
 */
export interface WorkersOptions {
  count: number;
  host: string;
  /** 0: any free port, the same for all. */
  port: number;
  /** Of the embedded PostgreSQL. Undefined: workers find the databases in their settings, as this process has. */
  embeddedUrl: string | undefined;
  /** How long a worker may take to finish its work at the end, before it is killed. */
  finishLimitMs: number;
  log(message: string): void;
  /** Ends the workers, also those that are just starting. */
  signal: AbortSignal;
}

export interface Workers {
  url: string;
  monitored: MonitoredServer;
  /** Lets each worker finish the active requests, and resolves when none is left. */
  close(): Promise<void>;
}

/** A worker ended before it listened. The worker itself has written the reason, if it could. */
export class WorkerStartError extends Error {
  override readonly name = 'WorkerStartError';
}

/** The pause before a worker is replaced, so that one that ends again and again does not keep a core busy. */
const replacePauseMs = 1_000;

export const isWorker = cluster.isWorker;

/** Tells the first process the URL of the server, and from then on what it asks. Called in a worker. */
export function reportListening({ url, monitored }: Omit<Workers, 'close'>): void {
  respondToPrimary(monitored);
  cluster.worker?.send(url);
}

/**
 * Starts the workers. One that ends is replaced.
 *
 * @throws {WorkerStartError} when a worker cannot start. The others have ended then.
 * @throws {ListenError}
 */
export async function startWorkers(options: WorkersOptions): Promise<Workers> {
  const { count, finishLimitMs, log, signal } = options;
  // With port 0, a worker that starts when no other is left would get another port.
  const port = await checkListenAddress(options.host, options.port);
  const environment = {
    PORT: String(port),
    ...(options.embeddedUrl !== undefined && { DATABASE_URL: options.embeddedUrl }),
  };
  const running = new Set<Worker>();
  const monitored = new MonitoredWorkers();
  let closed: Promise<void> | undefined;

  function fork(): Worker {
    signal.throwIfAborted();
    const worker = cluster.fork(environment);
    running.add(worker);
    // The first message says that it listens.
    worker.once('message', () => monitored.add(worker));
    worker.once('exit', () => running.delete(worker));
    return worker;
  }

  function replaceWhenEnded(worker: Worker): void {
    worker.once('exit', (exitCode, endedBy) => {
      if (closed !== undefined) {
        return;
      }
      const { pid } = worker.process;
      log(`Server process ${pid} ended (${reasonOf(exitCode, endedBy)}); another takes its place.`);
      setTimeout(() => {
        if (closed === undefined) {
          replaceWhenEnded(fork());
        }
      }, replacePauseMs);
    });
  }

  async function startOne(): Promise<string> {
    const worker = fork();
    const url = await untilListening(worker);
    replaceWhenEnded(worker);
    return url;
  }

  async function end(worker: Worker): Promise<void> {
    const ended = once(worker, 'exit');
    worker.process.kill('SIGTERM');
    const limit = setTimeout(() => {
      log(`Server process ${worker.process.pid} did not finish in time and is killed.`);
      worker.process.kill('SIGKILL');
    }, finishLimitMs);
    await ended;
    clearTimeout(limit);
  }

  async function close(): Promise<void> {
    closed ??= Promise.all([...running].map(end)).then(() => {});
    await closed;
  }

  signal.addEventListener('abort', close, { once: true });
  try {
    // One worker starts first. What keeps it from listening would keep the others too, and is reported once.
    const url = await startOne();
    await Promise.all(Array.from({ length: count - 1 }, startOne));
    return { url, monitored, close };
  } catch (error) {
    await close();
    throw error;
  }
}

function untilListening(worker: Worker): Promise<string> {
  return new Promise((resolve, reject) => {
    worker.once('message', (url: string) => resolve(url));
    worker.once('exit', (exitCode, endedBy) => {
      const reason = reasonOf(exitCode, endedBy);
      reject(new WorkerStartError(`A server process could not start (${reason}).`));
    });
  });
}

/** When a signal ended the process, Node.js gives its name, and null as the exit code. */
function reasonOf(exitCode: number | null, signal: string | null): string {
  return signal ?? `exit code ${exitCode}`;
}
