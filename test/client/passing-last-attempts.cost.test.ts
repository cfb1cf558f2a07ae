import { expect, it } from 'vitest';
import { pagesOf } from '../support/pages.ts';
import { openSession } from '../support/sessions.ts';
import { numbered, useConsumedQueues } from './consumed-queues.ts';

const { database, trunkline, openWithAttempts, sendToGroups } = useConsumedQueues();
const call = `trunkline._receive_messages_for_consumer($1, '{}', 10, 10, 600, 'single passing', true)`;

it.each([{}, { FifoQueue: true }])(
  'passes last attempts at a cost that ignores the backlog, with %o',
  async (type) => {
    const [session, report] = [await openSession(database), await openSession(database)];
    await report.query('begin isolation level repeatable read; select from trunkline.queues');
    async function measure(waiting: number, backlog: number) {
      const queueName = await openWithAttempts(2, type);
      await sendToGroups(queueName, numbered(waiting), waiting);
      await trunkline.receiveMessages({
        queueName,
        maxNumberOfMessages: waiting,
        visibilityTimeout: 0,
      });
      await database.pool.query(
        `select trunkline.send_message($1, 'new', message_group_id => 'new' || n % 1000,
        message_deduplication_id => case when $1 like '%.fifo' then 'new' || n end)
      from generate_series(1, $2) as n`,
        [queueName, backlog],
      );
      return Math.min(
        await pagesOf(session, call, [queueName]),
        await pagesOf(session, call, [queueName]),
      );
    }
    const usual = await measure(30, 300);
    expect(await measure(30, 3_000)).toBeLessThan(1.5 * usual);
    expect(await measure(300, 3_000)).toBeLessThan(15 * usual);
  },
);
