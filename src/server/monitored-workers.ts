import type { Worker } from 'node:cluster';
import pTimeout from 'p-timeout';
import { type Metric, withLabel } from '../admin/metrics/metric.ts';
import type { MonitoredServer } from './admin-server.ts';
import { Health } from './health.ts';

/** What the first process asks its workers, for the admin port. */
interface Answers {
  /** Why the server cannot do its work; null when it can. */
  health: string | null;
  serverMetrics: Metric[];
  queueMetrics: Metric[];
}

/** Longer than a server takes to answer when its database does not. */
const limitMs = 5_000;

/** Answers the questions of the first process. Called in a worker. */
export function respondToPrimary(server: MonitoredServer): void {
  const answers: { [Subject in keyof Answers]: () => Promise<Answers[Subject]> } = {
    health: () =>
      server.checkHealth().then(
        () => null,
        (error: Error) => error.message,
      ),
    serverMetrics: () => server.collectServerMetrics(),
    queueMetrics: () => server.collectQueueMetrics(),
  };
  process.on('message', async ({ id, subject }: { id: number; subject: keyof Answers }) => {
    const answer = await answers[subject]();
    // Without a callback, an error would be thrown where nobody catches it.
    process.send?.({ id, answer }, undefined, undefined, () => {});
  });
}

/** Asks one worker. */
class Questions {
  readonly #worker: Worker;
  readonly #open = new Map<number, (answer?: never) => void>();
  #lastId = 0;

  constructor(worker: Worker) {
    this.#worker = worker;
    worker.on('message', ({ id, answer }) => this.#open.get(id)?.(answer));
    worker.once('exit', () => {
      for (const resolve of this.#open.values()) {
        resolve();
      }
    });
  }

  /** Returns undefined when the worker does not answer, for example because it ends. */
  async ask<Subject extends keyof Answers>(
    subject: Subject,
  ): Promise<Answers[Subject] | undefined> {
    this.#lastId += 1;
    const id = this.#lastId;
    const response = new Promise<Answers[Subject] | undefined>((resolve) => {
      this.#open.set(id, resolve);
      this.#worker.send({ id, subject }, (error) => error && resolve(undefined));
    });
    try {
      return await pTimeout(response, { milliseconds: limitMs, message: false });
    } finally {
      this.#open.delete(id);
    }
  }
}

/** The workers that listen, as one server. */
export class MonitoredWorkers implements MonitoredServer {
  /** By numbers from 1 on. A worker gets the number of one that ended. */
  readonly #workers = new Map<number, Questions>();
  readonly #health = new Health([() => this.#findFault()]);

  /** Called when a worker listens. */
  add(worker: Worker): void {
    let number = 1;
    while (this.#workers.has(number)) {
      number += 1;
    }
    this.#workers.set(number, new Questions(worker));
    worker.once('exit', () => this.#workers.delete(number));
  }

  async checkHealth(): Promise<void> {
    await this.#health.check();
  }

  /**
   * Each worker has series of its own. A sum would fall when a worker ends, which looks to Prometheus as if all had
   * begun again.
   */
  async collectServerMetrics(): Promise<Metric[]> {
    const metrics = await Promise.all(
      [...this.#workers].map(async ([number, questions]) =>
        withLabel((await questions.ask('serverMetrics')) ?? [], 'worker', String(number)),
      ),
    );
    return metrics.flat();
  }

  /** Asks one worker, because all have the same. */
  async collectQueueMetrics(): Promise<Metric[]> {
    const [questions] = this.#workers.values();
    return (await questions?.ask('queueMetrics')) ?? [];
  }

  async #findFault(): Promise<string | undefined> {
    const all = [...this.#workers.values()];
    if (all.length === 0) {
      return 'No server process is running.';
    }
    const reasons = await Promise.all(all.map((questions) => questions.ask('health')));
    return reasons.find((reason) => typeof reason === 'string') ?? undefined;
  }
}
