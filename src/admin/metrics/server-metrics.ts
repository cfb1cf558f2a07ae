import { LRUCache } from 'lru-cache';
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from 'prom-client';
import { version } from '../../config/package.ts';
import type { Metric } from './metric.ts';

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

interface QueueLabels {
  account: string;
  queue: string;
}

interface ReceivedQueue {
  accountId: string;
  name: string;
}

const labelNames = ['account', 'queue'] as const;

/**
 * What a server process has received from queues, for its clients. The database does not know it, because a receive
 * would have to write it down. A limited number of queues has series: those that were received from last.
 */
class QueueReceives {
  readonly #labels: LRUCache<string, QueueLabels> | undefined;
  readonly #messages: Counter<keyof QueueLabels>;
  readonly #empty: Counter<keyof QueueLabels>;

  constructor(registry: Registry, maxQueues: number) {
    const registers = [registry];
    this.#messages = new Counter({
      name: 'trunkline_queue_messages_received_total',
      help: 'Messages received from a queue through this server.',
      labelNames,
      registers,
    });
    this.#empty = new Counter({
      name: 'trunkline_queue_empty_receives_total',
      help: 'Receives through this server that found no message in a queue.',
      labelNames,
      registers,
    });
    if (maxQueues > 0) {
      this.#labels = new LRUCache({
        max: maxQueues,
        disposeAfter: (labels, _key, reason) => {
          if (reason === 'evict') {
            this.#messages.remove(labels);
            this.#empty.remove(labels);
          }
        },
      });
    }
  }

  observe({ accountId, name }: ReceivedQueue, messageCount: number): void {
    if (this.#labels !== undefined) {
      const labels = { account: accountId, queue: name };
      this.#labels.set(`${accountId}/${name}`, labels);
      this.#messages.inc(labels, messageCount);
      this.#empty.inc(labels, messageCount === 0 ? 1 : 0);
    }
  }
}
