import type { Client } from 'pg';
import type { Benchmark } from './harness/benchmark.ts';
import { Comparison } from './harness/comparison.ts';
import { runLoad } from './harness/load.ts';
import { messageBody, nextAttributes, nextValues } from './harness/messages.ts';
import { openClient } from './harness/postgres.ts';
import { truncateMessages } from './harness/truncate-messages.ts';
import { startTrunkline } from './harness/trunkline-server.ts';
import { installPgmq } from './sql/pgmq.ts';

const publishTo = (topic: string): string =>
  `select * from trunkline.publish('${topic}', $1, message_attributes => $2::jsonb)`;

/** One statement, so that the sends are not charged for more round trips. */
const tenSends = `
  select sent.*
  from generate_series(1, 10) as number
  cross join trunkline.send_message('q' || number, $1, message_attributes => $2::jsonb) as sent`;

/** Only the first subscription's filter matches, so that every publish stores one copy. */
const filters: Record<string, (number: number) => object> = {
  MessageAttributes: (number) => ({
    type: [{ prefix: 'order.' }],
    tenant: [number === 1 ? { exists: true } : `other-${number}`],
  }),
  MessageBody: (number) => ({ items: { quantity: [number + 1] } }),
};

/** Fan-out against separate sends and pgmq, and the cost of filters as subscriptions grow. */
export const topics: Benchmark = {
  seconds: 1,
  quickSeconds: 0.1,
  async run(run) {
    const databaseUrl = await run.postgres.createDatabase('topics');
    await startTrunkline(databaseUrl, run.closeAtEnd);
    const client = await openClient(databaseUrl, run.closeAtEnd);
    const contenders = new Map([
      ['ten sends', tenSends],
      ['with envelopes', publishTo('envelopes')],
    ]);
    if (run.pgmq !== undefined) {
      await installPgmq(client, run.pgmq);
      await client.query(
        `select pgmq.create('q' || number), pgmq.bind_topic('orders', 'q' || number) from generate_series(1, 10) as number`,
      );
      contenders.set('pgmq', `select pgmq.send_topic('orders', $1, $2, 0)`);
    }
    const fanOut = new Comparison('Events/s to ten queues', 'raw publish', [...contenders.keys()]);
    contenders.set('raw publish', publishTo('raw'));
    await createTopic(client, 'raw', 10, () => ({ RawMessageDelivery: true }));
    await createTopic(client, 'envelopes', 10, () => ({}));
    const cases = [...contenders].map(([column, text]) => ({
      comparison: fanOut,
      row: '1.4 kB, three attributes',
      column,
      text,
    }));

    const larger = run.isQuick ? ['100'] : ['100', '1000'];
    const growth = new Comparison('Publishes/s by number of filtered subscriptions', '10', larger);
    for (const [scope, filterOf] of Object.entries(filters)) {
      for (const count of ['10', ...larger]) {
        await createTopic(client, scope + count, Number(count), (number) => ({
          RawMessageDelivery: true,
          FilterPolicyScope: scope,
          FilterPolicy: filterOf(number),
        }));
        cases.push({
          comparison: growth,
          row: scope,
          column: count,
          text: publishTo(scope + count),
        });
      }
    }

    for (let round = 1; round <= run.rounds; round += 1) {
      for (const { comparison, row, column, text } of cases) {
        run.progress(`Round ${round} of ${run.rounds}: ${row}, ${column}`);
        const step = async (): Promise<number> => {
          const attributes = column === 'pgmq' ? JSON.stringify(nextValues()) : nextAttributes();
          await client.query({ name: row + column, text, values: [messageBody, attributes] });
          return 1;
        };
        await step();
        const load = await runLoad({ connections: [client], seconds: run.seconds, step });
        comparison.record(row, column, load.messagesPerSecond);
        await (column === 'pgmq'
          ? client.query('select pgmq.purge_queue(queue_name) from pgmq.list_queues()')
          : truncateMessages(client));
      }
    }
    return {
      tables: [fanOut.table(), growth.table()],
      comparisons: [fanOut, growth],
      notes: [
        'Targets: a ratio of at least 1 to ten sends, and 0.8 to pgmq (--pgmq FILE).',
        'One filter matches each message. Linear growth would give ratios of 10 and 100.',
      ],
    };
  },
};

async function createTopic(
  client: Client,
  name: string,
  length: number,
  attributesOf: (number: number) => object,
): Promise<void> {
  await client.query('select trunkline.create_topic($1)', [name]);
  await client.query(
    `select trunkline.create_queue('q' || number), trunkline.subscribe($1, 'q' || number, attributes)
    from unnest($2::jsonb[]) with ordinality as given (attributes, number)`,
    [name, Array.from({ length }, (_, index) => attributesOf(index + 1))],
  );
}
