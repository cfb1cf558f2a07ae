import { once } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, type Message, RetryLaterError } from '../../../../src/client/index.ts';
import { startConsumer } from '../../../support/consuming.ts';
import { useConsumedQueues } from '../consumed-queues.ts';

const {
  database,
  trunkline,
  openQueue,
  openWithDeadLetterQueue,
  send,
  counts,
  openOverHttp,
  openWithAttempts,
} = useConsumedQueues();

async function retryInSeconds(queueName: string): Promise<number> {
  const { rows } = await database.pool.query(
    `select extract(epoch from retry_at - now())::float8 as seconds
    from trunkline.queue_messages where queue_name = $1 and retry_at is not null`,
    [queueName],
  );
  return rows[0]?.seconds;
}

describe.each(['handler', 'transactionalHandler'])('A failing %s', (kind) => {
  function consume(queueName: string, handler: (message: Message) => Promise<void>) {
    const options = { source: new DatabaseSource(trunkline, queueName), backoff: () => 3_600 };
    return kind === 'handler'
      ? startConsumer({ ...options, handler })
      : startConsumer({ ...options, transactionalHandler: handler });
  }

  it('leaves its message retrying, and dead-letters it at once on the last attempt', async () => {
    const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(2);
    await send(queueName, ['bad', 'good'], 'group');
    const cause = new Error('no');
    const { consumer, history, saw } = consume(queueName, async ({ body }) => {
      if (body === 'bad') {
        throw cause;
      }
    });
    const deadLettered = once(consumer, 'deadLettered');
    const [{ messageId }] = await once(consumer, 'failed');
    await expect.poll(() => retryInSeconds(queueName)).toBeGreaterThan(3_000);
    await trunkline.expediteMessages({ queueName, messageIds: [messageId] });
    expect(await deadLettered).toMatchObject([{ messageId }, { name: 'DeadLetterError', cause }]);
    expect(await counts(deadLetterQueue)).toEqual({ visible: 1, inFlight: 0 });
    await saw('deleted good');
    expect(history.slice(0, 3)).toEqual(['failed bad', 'failed bad', 'deadLettered bad']);
  });

  it('uses no attempt with RetryLaterError, and keeps its group waiting', async () => {
    const { queueName } = await openWithDeadLetterQueue(1);
    await send(queueName, ['first', 'second'], 'group');
    const delays = [0, 600];
    const calls: string[] = [];
    const { history, saw } = consume(queueName, async ({ body, receiveCount }) => {
      calls.push(`${body} ${receiveCount}`);
      const delaySeconds = delays.shift();
      if (delaySeconds !== undefined) {
        throw new RetryLaterError({ delaySeconds });
      }
    });
    await expect.poll(() => history).toEqual(['released first', 'released first']);
    expect(await retryInSeconds(queueName)).toBeGreaterThan(300);
    await database.pool.query(
      `select trunkline.expedite_messages($1, array_agg(message_id))
      from trunkline.queue_messages where queue_name = $1`,
      [queueName],
    );
    await saw('deleted second');
    expect(calls).toEqual(['first 1', 'first 1', 'first 1', 'second 1']);
  });

  it('shortens the delay of a RetryLaterError to the limit', async () => {
    const queueName = await openQueue();
    await send(queueName, ['later']);
    const { errors, saw } = consume(queueName, () => Promise.reject(new RetryLaterError(86_400)));
    await saw('released later');
    expect((await retryInSeconds(queueName)) / 3_600).toBeCloseTo(12, 1);
    expect(errors).toEqual([]);
  });
});

it.each([
  { by: 'backoff', hours: 72, warnings: 1 },
  { by: 'RetryLaterError', hours: 72, warnings: 1 },
  { by: 'backoff', hours: 12, warnings: 0 },
])('warns $warnings time(s) if a $by asks for $hours hours', async ({ by, hours, warnings }) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  // The process warns once for each name, and other test files share it.
  const queueName = `${by}-of-${hours}-hours`;
  await trunkline.createQueue({ queueName });
  await send(queueName, ['a', 'b']);
  const seconds = hours * 3_600;
  const { consumer, history } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    backoff: () => seconds,
    handler: () => Promise.reject(by === 'backoff' ? new Error() : new RetryLaterError(seconds)),
  });
  await expect.poll(() => history).toHaveLength(2);
  await consumer.stop({ timeoutMs: 10_000 });
  expect((await retryInSeconds(queueName)) / 3_600).toBeCloseTo(12, 1);
  expect(warn.mock.calls.map(([text]) => text)).toEqual(
    Array(warnings).fill(expect.stringMatching(`${seconds} seconds.*${queueName}.*12 h.*sendAt`)),
  );
});

it('hides the message for the delay of a RetryLaterError over HTTP, where it uses an attempt', async () => {
  const queueName = await openQueue();
  await send(queueName, [queueName]);
  const { history } = startConsumer({
    source: openOverHttp(queueName),
    handler: ({ receiveCount }) => Promise.reject(new RetryLaterError(receiveCount > 1 ? 600 : 0)),
  });
  await expect.poll(() => history).toEqual(Array(2).fill(`released ${queueName}`));
  const { rows } = await database.pool.query(
    `select visible_at > now() + '300 s' as is_hidden from trunkline.messages where body = $1`,
    [queueName],
  );
  expect(rows).toEqual([{ is_hidden: true }]);
});

it.each([-1, Number.NaN, Number.POSITIVE_INFINITY])('rejects a delay of %d', (seconds) => {
  expect(() => new RetryLaterError(seconds)).toThrow('delaySeconds must be from 0');
});

it('reports a dead letter when a message would expire during the delay of a RetryLaterError', async () => {
  const queueName = await openWithAttempts(5, { MessageRetentionPeriod: 600 });
  await send(queueName, ['late']);
  const cause = new RetryLaterError(3_600);
  const { consumer, history } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    handler: () => Promise.reject(cause),
  });
  expect(await once(consumer, 'deadLettered')).toMatchObject([{ body: 'late' }, { cause }]);
  expect(history).toEqual(['deadLettered late']);
});

it('follows a redrive policy that is added while the consumer runs', async () => {
  const [queueName, deadLetterQueue] = [await openQueue(), await openQueue()];
  await send(queueName, ['good']);
  const { saw } = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    async handler({ body }) {
      if (body === 'bad') {
        throw new Error('no');
      }
    },
  });
  await saw('deleted good');
  await trunkline.setQueueAttributes({
    queueName,
    attributes: { RedrivePolicy: { deadLetterTargetArn: deadLetterQueue, maxReceiveCount: 2 } },
  });
  await send(queueName, ['bad']);
  await saw('deadLettered bad');
  expect(await counts(deadLetterQueue)).toEqual({ visible: 1, inFlight: 0 });
});
