import type { Client } from 'pg';
import { createQueue, fillFifo, fillStandard, receiveMany } from './fill.ts';

/** A queue in a certain state. Each is in a database of its own, so that the others do not weigh on it. */
export interface Situation {
  name: string;
  /** Answers the name of the queue. */
  prepare(client: Client): Promise<string>;
}

/** Always there beside what is hidden, so that there is something to receive. */
const visible = 1_000;

const short = new Intl.NumberFormat('en', { notation: 'compact' });

function stored(count: number): Situation {
  return {
    name: `${short.format(count)} stored`,
    async prepare(client) {
      const queueName = await createQueue(client);
      await fillStandard(client, count);
      return queueName;
    },
  };
}

/** The other queues hold a message each, so that they have rows in the same tables and indexes. */
function amongQueues(queues: number, count: number): Situation {
  const alone = stored(count);
  return {
    name: `${alone.name}, ${short.format(queues)} queues`,
    async prepare(client) {
      // This comes first, because it fills every queue that exists.
      const queueName = await alone.prepare(client);
      for (let number = 2; number <= queues; number += 1) {
        await client.query('select trunkline.create_queue($1)', [`other-${number}`]);
        await client.query(`select trunkline.send_message($1, 'waiting')`, [`other-${number}`]);
      }
      return queueName;
    },
  };
}

function inFlight(count: number): Situation {
  return {
    name: `${short.format(count)} in flight`,
    async prepare(client) {
      const queueName = await createQueue(client);
      await client.query(
        'update trunkline.settings set in_flight_limit_standard = greatest(in_flight_limit_standard, $1)',
        [2 * count],
      );
      await fillStandard(client, count + visible);
      await receiveMany(client, queueName, count);
      return queueName;
    },
  };
}

function delayed(count: number): Situation {
  return {
    name: `${short.format(count)} delayed`,
    async prepare(client) {
      const queueName = await createQueue(client);
      await fillStandard(client, count, { delaySeconds: 900 });
      await fillStandard(client, visible);
      return queueName;
    },
  };
}

function groups(count: number): Situation {
  return {
    name: `FIFO, ${short.format(count)} group${count > 1 ? 's' : ''}`,
    async prepare(client) {
      const queueName = await createQueue(client, true);
      await fillFifo(client, Math.max(count, visible), count);
      return queueName;
    },
  };
}

function blockedGroup(count: number): Situation {
  return {
    name: `FIFO, 1K groups and a blocked one of ${short.format(count)}`,
    async prepare(client) {
      const queueName = await createQueue(client, true);
      await fillFifo(client, count, 1, 'blocked');
      await receiveMany(client, queueName, 1);
      await fillFifo(client, visible, 1_000);
      return queueName;
    },
  };
}

/** Returns the situations by the names that `--only` accepts. A quick run has fewer and smaller ones. */
export function situations(isQuick: boolean): Record<string, Situation[]> {
  const hidden = isQuick ? 5_000 : 1_000_000;
  const many = isQuick ? 5_000 : 100_000;
  const few = isQuick ? 1_000 : 10_000;
  return {
    stored: [few, many, ...(isQuick ? [] : [1_000_000, 10_000_000])].map(stored),
    queues: (isQuick ? [100] : [100, 10_000]).map((queues) => amongQueues(queues, few)),
    hidden: [...[1_000, many, ...(isQuick ? [] : [hidden])].map(inFlight), delayed(hidden)],
    fifo: [groups(1), groups(1_000), groups(many), blockedGroup(hidden)],
  };
}
