import { collectDefaultMetrics, Gauge, Histogram, Registry } from 'prom-client';
import { version } from '../../config/version.ts';
import type { Metric } from './metric.ts';
import { QueueReceives, type ReceivedQueue } from './queue-receives.ts';

/** In seconds. The longest is above the 20 seconds of a long poll. */
const durationBuckets = [
  0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25,
];
const messageBuckets = [0, 1, 2, 5, 10];

interface AnsweredRequest {
  action: string;
  code: string;
  durationMs: number;
  /** Undefined when the request was not about messages. */
  messageCount: number | undefined;
  /** Undefined when it was refused early. */
  context: { queue: ReceivedQueue | undefined } | undefined;
}

/** What a server process measures of itself and its requests. */
export class ServerMetrics {
  readonly #registry = new Registry();
  readonly #requestDuration = new Histogram({
    name: 'trunkline_request_duration_seconds',
    help: 'Time from a request to the end of its answer, the wait of long polls included.',
    labelNames: ['action', 'code'],
    buckets: durationBuckets,
    registers: [this.#registry],
  });
  readonly #requestMessages = new Histogram({
    name: 'trunkline_request_messages',
    help: 'Messages that a request sent, received or deleted.',
    labelNames: ['action'],
    buckets: messageBuckets,
    registers: [this.#registry],
  });

  readonly #queueReceives: QueueReceives;

  /** @param maxQueues that have series */
  constructor(maxQueues: number, countUnreconciled: () => number = () => 0) {
    new Gauge({
      name: 'trunkline_unreconciled_queues',
      help: 'Queues that are moving, or whose forwarding queues are missing, outdated or orphaned.',
      registers: [this.#registry],
      collect() {
        this.set(countUnreconciled());
      },
    });
    this.#queueReceives = new QueueReceives(this.#registry, maxQueues);
    new Gauge({
      name: 'trunkline_build_info',
      help: 'Always 1. The label has the version of the server.',
      labelNames: ['version'],
      registers: [this.#registry],
    }).set({ version }, 1);
    collectDefaultMetrics({ register: this.#registry });
  }

  observe({ action, code, durationMs, messageCount, context }: AnsweredRequest): void {
    this.#requestDuration.observe({ action, code }, durationMs / 1_000);
    if (messageCount !== undefined) {
      this.#requestMessages.observe({ action }, messageCount);
      if (action === 'ReceiveMessage' && context?.queue !== undefined) {
        this.#queueReceives.observe(context.queue, messageCount);
      }
    }
  }

  async collect(): Promise<Metric[]> {
    return await this.#registry.getMetricsAsJSON();
  }
}
