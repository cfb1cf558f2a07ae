import { expect, it } from 'vitest';
import {
  DatabaseSource,
  type SearchMessagesRequest,
  type StoredMessage,
} from '../../../src/client/index.ts';
import { describeError } from '../../../src/core/errors/describe-error.ts';
import { startConsumer } from '../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumer/consumed-queues.ts';

const { trunkline, openQueue, openWithDeadLetterQueue, send, untilEmpty } = useConsumedQueues();

async function search(request: SearchMessagesRequest): Promise<StoredMessage[]> {
  const found = [];
  for await (const message of trunkline.searchMessages(request)) {
    found.push(message);
  }
  return found;
}

async function openFailingQueue() {
  const { queueName, deadLetterQueue } = await openWithDeadLetterQueue(2);
  await send(queueName, ['a'], 'group');
  return {
    source: new DatabaseSource(trunkline, queueName),
    deadLetters: () => untilEmpty(queueName).then(() => search({ queueName: deadLetterQueue })),
  };
}

it('keeps the last error of a handler with the dead letter', async () => {
  const { source, deadLetters } = await openFailingQueue();
  startConsumer({
    source,
    handler: ({ receiveCount }) => Promise.reject(new TypeError(`Try ${receiveCount}\n\0\ud800`)),
  });
  expect(await deadLetters()).toMatchObject([
    { body: 'a', lastError: 'TypeError: Try 2\n\uFFFD\uFFFD', reason: 'TypeError: Try #' },
  ]);
});

it('records the error of a transaction that rolled back', async () => {
  const { source, deadLetters } = await openFailingQueue();
  startConsumer({
    source,
    transactionalHandler: (_, transaction) => transaction.query('select 1 / 0'),
  });
  expect(await deadLetters()).toMatchObject([{ lastError: 'division by zero' }]);
});

it('records the error of the work and of each failed disposal', async () => {
  const { source, deadLetters } = await openFailingQueue();
  const open = (name: string) => ({
    [Symbol.asyncDispose]: () => Promise.reject(new Error(`The ${name} is closed`)),
  });
  startConsumer({
    source,
    async handler() {
      await using _browser = open('browser');
      await using _page = open('page');
      throw new TypeError('No invoice', { cause: new Error('404') });
    },
  });
  const [{ lastError = '' } = {}] = await deadLetters();
  expect(lastError.split('\n')).toEqual([
    'TypeError: No invoice',
    'Caused by: 404',
    'Disposal also failed: The page is closed',
    'Disposal also failed: The browser is closed',
  ]);
});

it('records nothing with recordErrors: false', async () => {
  const { source, deadLetters } = await openFailingQueue();
  startConsumer({ source, recordErrors: false, handler: () => Promise.reject('private') });
  expect(await deadLetters()).toMatchObject([{ lastError: undefined }]);
});

it('retries a message whose error could not be recorded', async () => {
  const { source, deadLetters } = await openFailingQueue();
  // As for a source that has to record the error in a call of its own.
  source.fail = async () => undefined;
  source.recordError = () => Promise.reject('denied');
  const { errors } = startConsumer({
    source,
    visibilityTimeout: 3_600,
    handler: () => Promise.reject('a'),
  });
  expect(await deadLetters()).toHaveLength(1);
  expect(errors).toEqual(['denied', 'denied']);
});

it('describes anything that can be thrown', () => {
  const circular = new Error('loop');
  circular.cause = circular;
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const [thrown, description] of [
    [undefined, 'undefined'],
    ['', "''"],
    [Symbol('a'), 'Symbol(a)'],
    [new Error(), 'Error'],
    [{ status: 500, headers: { authorization: 'secret' } }, '{ status: 500, headers: [Object] }'],
    [
      Object.assign(new AggregateError([]), { code: 'ECONNREFUSED' }),
      'AggregateError: ECONNREFUSED',
    ],
    [
      new AggregateError([new Error('timeout')], 'Failed'),
      'AggregateError: Failed\nCaused by: timeout',
    ],
    [new TypeError('\n  late start'), 'TypeError: late start'],
    [
      new Error('Not saved: Failed query: select $1\nparams: private', { cause: 'timeout' }),
      'Not saved: Failed query: select $1\nCaused by: timeout',
    ],
    [
      { severity: 'ERROR', message: 'select a - 1 - operator does not exist: text - integer' },
      'operator does not exist: text - integer',
    ],
    [{ severity: 'ERROR', message: 'Update failed - no stock' }, 'Update failed - no stock'],
    [
      new Error(
        '\nInvalid `prisma.user.create()` invocation in\n/app/a.js:2:7\n\n  1 \n→ 2 await prisma.user.create({\n      data: "private"\n    })\n\nArgument `name` is missing.',
      ),
      'Argument `name` is missing.\nIn prisma.user.create()',
    ],
    [circular, `loop${'\nCaused by: loop'.repeat(3)}`],
    [proxy, 'The handler threw a value that cannot be read.'],
    ['a'.repeat(1_000_000), 'a'.repeat(2_048)],
  ]) {
    expect(describeError(thrown)).toBe(description);
  }
});

it('searches in several steps, and rejects when aborted or given an invalid filter', async () => {
  const queueName = await openQueue();
  await send(queueName, numbered(1_001));
  expect((await search({ queueName })).map(({ body }) => body)).toEqual(numbered(1_001));
  await expect(search({ queueName, signal: AbortSignal.abort('stop') })).rejects.toBe('stop');
  for (const text of ['', '\0', '\ud800']) {
    await expect(search({ queueName, filter: { text } })).rejects.toMatchObject({
      code: 'InvalidParameterValue',
    });
  }
});
