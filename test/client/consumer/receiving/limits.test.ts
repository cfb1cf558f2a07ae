import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { startConsumer } from '../../../support/consuming.ts';
import { useConsumedQueues } from '../consumed-queues.ts';

const { database, openQueue, send, sources } = useConsumedQueues();

describe.each(sources)('A consumer of $name', ({ open }) => {
  it.each([
    { limitHours: 12, hours: 12 },
    { limitHours: 48, hours: 24 },
  ])('backs off $hours of 24 hours with a limit of $limitHours', async ({ limitHours, hours }) => {
    await database.pool.query(
      'update trunkline.settings set visibility_timeout_limit_seconds = $1',
      [limitHours * 3_600],
    );
    const queueName = await openQueue();
    const messageBody = `for ${queueName}`;
    await send(queueName, [messageBody]);
    const { consumer, errors } = startConsumer({
      source: open(queueName),
      handler: () => Promise.reject(new Error('later')),
      backoff: () => 24 * 3_600,
    });

    const [, , { retryInSeconds }] = await once(consumer, 'failed');
    await consumer.stop({ timeoutMs: 10_000 });

    const { rows } = await database.pool.query(
      'select extract(epoch from visible_at - received_at)::float8 as seconds from trunkline.messages where body = $1',
      [messageBody],
    );
    expect(retryInSeconds / 3_600).toBeCloseTo(hours, 1);
    expect(rows[0].seconds / 3_600).toBeCloseTo(hours, 1);
    expect(errors).toEqual([]);
  });
});
