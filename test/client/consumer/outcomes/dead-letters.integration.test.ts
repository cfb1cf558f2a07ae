import { describe, expect, it } from 'vitest';
import { DatabaseSource, DeadLetterError, type Message } from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const {
  database,
  trunkline,
  openQueue,
  openWithDeadLetterQueue,
  send,
  sources,
  untilEmpty,
  openOverHttp,
} = useConsumedQueues();

/** A FIFO queue with messages of one group, and its dead-letter queue. */
async function openQueues(bodies: readonly string[], maxReceiveCount = 100) {
  const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(maxReceiveCount);
  await send(queueName, bodies, 'group');
  return { queueName, deadLetterQueue };
}

async function receiveAll(queueName: string): Promise<Message[]> {
  return await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 10 });
}

describe.each(sources)('A FIFO message that always fails, over $name', ({ open }) => {
  it.each([
    { bad: '0', maxReceiveCount: 3 },
    { bad: '2', maxReceiveCount: 3 },
    { bad: '1', maxReceiveCount: 1 },
  ])(
    'is dead-lettered alone (position $bad, maxReceiveCount $maxReceiveCount)',
    async ({ bad, maxReceiveCount }) => {
      const { queueName, deadLetterQueue } = await openQueues(numbered(5), maxReceiveCount);
      const runs: string[] = [];
      startConsumer({
        source: open(queueName),
        async handler({ body }) {
          runs.push(body);
          if (body === bad) {
            throw new Error('poison');
          }
        },
      });
      await untilEmpty(queueName);
      expect(await receiveAll(deadLetterQueue)).toMatchObject([{ body: bad }]);
      expect(runs).toEqual(
        numbered(5).flatMap((body) => Array(body === bad ? maxReceiveCount : 1).fill(body)),
      );
    },
  );
});

const reason = 'The body is no JSON.';

describe('A handler that throws a DeadLetterError', () => {
  it('moves its message to the dead-letter queue with the reason, and the group goes on', async () => {
    const { queueName, deadLetterQueue } = await openQueues(['bad', 'good']);
    const receiveCounts: number[] = [];
    const { history, errors, saw } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      async handler({ body, receiveCount }) {
        receiveCounts.push(receiveCount);
        if (body === 'bad') {
          throw new DeadLetterError(reason);
        }
      },
    });
    await saw('deleted good');
    expect(history).toEqual(['deadLettered bad', 'handled good', 'deleted good']);
    expect([receiveCounts, errors]).toEqual([[1, 1], []]);
    expect(await receiveAll(deadLetterQueue)).toMatchObject([
      {
        body: 'bad',
        messageAttributes: { DeadLetterReason: { dataType: 'String', stringValue: reason } },
      },
    ]);
  });

  it('moves its message whatever characters the reason contains', async () => {
    const { queueName, deadLetterQueue } = await openQueues(['bad']);
    const { history } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      handler: () => Promise.reject(new DeadLetterError('a\0b\ud800c\uffffd\x1b😀')),
    });
    await expect.poll(() => history).toEqual(['deadLettered bad']);
    const [moved] = await receiveAll(deadLetterQueue);
    expect(moved?.messageAttributes['DeadLetterReason']?.stringValue).toBe(
      'a\ufffdb\ufffdc\ufffdd\ufffd😀',
    );
  });

  it('leaves no effect in its transaction', async () => {
    const { queueName, deadLetterQueue } = await openQueues(['bad']);
    await database.pool.query('create table effects (name text)');
    const { saw } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      async transactionalHandler({ body }, client) {
        await client.query('insert into effects values ($1)', [body]);
        throw new DeadLetterError(reason);
      },
    });
    await saw('deadLettered bad');
    expect((await database.pool.query('select from effects')).rowCount).toBe(0);
    expect(await receiveAll(deadLetterQueue)).toHaveLength(1);
  });

  it('moves nothing when the message is no longer the consumer’s', async () => {
    const { queueName, deadLetterQueue } = await openQueues(['gone']);
    const { history, errors, saw } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      async handler({ receiptHandle }) {
        await trunkline.deleteMessage({ queueName, receiptHandle });
        throw new DeadLetterError(reason);
      },
    });
    await saw('stale gone');
    expect([history, errors]).toEqual([['stale gone'], []]);
    expect(await receiveAll(deadLetterQueue)).toEqual([]);
  });

  it('fails the message when the queue has no dead-letter queue, and reports that', async () => {
    const queueName = await openQueue();
    await send(queueName, ['bad']);
    const { history, errors, saw } = startConsumer({
      source: new DatabaseSource(trunkline, queueName),
      async handler({ receiveCount }) {
        if (receiveCount === 1) {
          throw new DeadLetterError(reason);
        }
      },
    });
    await saw('deleted bad');
    expect(history).toEqual(['failed bad', 'handled bad', 'deleted bad']);
    expect(errors).toMatchObject([
      {
        code: 'ResourceNotFoundException',
        message: expect.stringMatching(/^The queue has no dead-letter queue/),
      },
    ]);
  });

  it('fails the message over HTTP, so that it moves after maxReceiveCount receives', async () => {
    const { queueName, deadLetterQueue } = await openQueues(['bad', 'good'], 2);
    const { history, errors, saw } = startConsumer({
      source: openOverHttp(queueName),
      async handler({ body }) {
        if (body === 'bad') {
          throw new DeadLetterError(reason);
        }
      },
    });
    await saw('deleted good');
    expect(history).toEqual(['failed bad', 'failed bad', 'handled good', 'deleted good']);
    const refusal = { message: expect.stringMatching(/^SQS cannot move a single message/) };
    expect(errors).toMatchObject([refusal, refusal]);
    expect(await receiveAll(deadLetterQueue)).toMatchObject([{ body: 'bad' }]);
  });
});
