import { LRUCache } from 'lru-cache';
import { Counter, type Registry } from 'prom-client';

interface QueueLabels {
  account: string;
  queue: string;
}

export interface ReceivedQueue {
  accountId: string;
  name: string;
}

const labelNames = ['account', 'queue'] as const;

/**
 * What a server process has received from queues, for its clients. The database does not know it, because a receive
 * would have to write it down. A limited number of queues has series: those that were received from last.
 */
export class QueueReceives {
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
