import { once } from 'node:events';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type DatabaseLike,
  DatabaseSource,
  fromDrizzle,
  type Message,
  Trunkline,
} from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { numbered, useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, interruptTwice, counts, untilEmpty } =
  useConsumedQueues();
const overDrizzle = new Trunkline(fromDrizzle(drizzle(database.pool), sql));

/** Leaves a visible message that was interrupted twice. */
async function addSuspect(queueName: string): Promise<void> {
  await trunkline.transaction(async (transaction) => {
    await trunkline.sendMessage({ queueName, messageBody: 'suspect' }, transaction);
    await interruptTwice(queueName, transaction);
  });
}

/** Opens a queue with a message that has failed all but the last of its attempts. */
async function openWithLastAttempt(attempts: number): Promise<string> {
  const queueName = await openWithAttempts(attempts);
  await send(queueName, ['last']);
  for (let failed = 1; failed < attempts; failed += 1) {
    const [{ receiptHandle }] = (await trunkline.receiveMessages({ queueName })) as [Message];
    await trunkline.failMessage({ queueName, receiptHandle, error: 'No.', retryInSeconds: 0 });
  }
  return queueName;
}

/** Records the steps of handlers, of which that for `slow` runs until the gate opens. */
function record(slow: string) {
  const steps: string[] = [];
  const finish = gate();
  function consume(source: DatabaseSource<DatabaseLike>, kind = 'handler') {
    const receive = vi.spyOn(source, 'receive');
    const running = startConsumer({
      source,
      maintenance: false,
      heartbeatIntervalMs: 100,
      waitTimeSeconds: 20,
      async [kind](given: Message | Message[]) {
        const [{ body }] = [given].flat() as [Message];
        steps.push(`start ${body}`);
        await (body === slow && finish.opened);
        steps.push(`end ${body}`);
      },
    } as never);
    const heartbeat = vi.spyOn(source, 'changeVisibility');
    return {
      ...running,
      /** Waits until the consumer has held a message for long enough to have started it. */
      untilHeld: (body: string) =>
        expect
          .poll(() => [
            ...steps,
            ...heartbeat.mock.calls.flatMap(([changes]) =>
              changes.map(({ message }) => `start ${message.body}`),
            ),
          ])
          .toContain(`start ${body}`),
      untilReceived: () =>
        expect.poll(() => receive.mock.settledResults[0]?.type).toBe('fulfilled'),
    };
  }
  return { steps, finish, consume };
}

/** Returns a function that moves the consumers' clock forward, so that a handler seems to have been slow. */
function useSteppedClock(): (ms: number) => void {
  const now = performance.now.bind(performance);
  let offsetMs = 0;
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => now() + offsetMs);
  onTestFinished(() => spy.mockRestore());
  return (ms) => {
    offsetMs += ms;
  };
}

const inTurn = (...bodies: string[]) => bodies.flatMap((body) => [`start ${body}`, `end ${body}`]);
const sourceOf = (queueName: string, client: Trunkline<DatabaseLike> = trunkline) =>
  new DatabaseSource(client, queueName);

describe('A suspect', () => {
  it.each([
    { attempts: 1, kind: 'handler', name: 'pg', client: trunkline },
    { attempts: 3, kind: 'batchHandler', name: 'pg', client: trunkline },
    { attempts: 3, kind: 'transactionalHandler', name: 'Drizzle', client: overDrizzle },
  ])(
    'waits for the last of $attempts attempts in another queue, with a $kind on $name',
    async ({ attempts, kind, client }) => {
      const [other, queueName] = [await openWithLastAttempt(attempts), await openWithAttempts(5)];
      await addSuspect(queueName);
      if (kind === 'batchHandler') {
        // It takes a third interruption to make a suspect for a batch handler.
        await trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });
      }
      const { steps, finish, consume } = record('last');
      await consume(sourceOf(other)).untilHeld('last');
      await consume(sourceOf(queueName, client), kind).untilHeld('suspect');
      finish.open();
      await untilEmpty(queueName);
      expect(steps).toEqual(inTurn('last', 'suspect'));
    },
  );

  it('waits for a last attempt in its own queue', async () => {
    const queueName = await openWithLastAttempt(4);
    const { steps, finish, consume } = record('last');
    const { untilHeld } = consume(sourceOf(queueName));
    await untilHeld('last');
    await addSuspect(queueName);
    await untilHeld('suspect');
    finish.open();
    await untilEmpty(queueName);
    expect(steps).toEqual(inTurn('last', 'suspect'));
  });

  it('waits for a last attempt whose receive has not returned yet', async () => {
    const [other, queueName] = [await openWithLastAttempt(3), await openWithAttempts(4)];
    await addSuspect(queueName);
    const { steps, finish, consume } = record('none');
    class Slow extends DatabaseSource<DatabaseLike> {
      override receive(...given: Parameters<DatabaseSource<DatabaseLike>['receive']>) {
        return super.receive(...given).finally(() => finish.opened);
      }
    }
    consume(new Slow(trunkline, other));
    await expect.poll(() => counts(other)).toEqual({ visible: 0, inFlight: 1 });
    await consume(sourceOf(queueName)).untilHeld('suspect');
    finish.open();
    await untilEmpty(queueName);
    expect(steps).toEqual(inTurn('last', 'suspect'));
  });

  it.each(['handler', 'transactionalHandler'])(
    'holds up neither its queue nor other last attempts while it waits, with a %s',
    async (kind) => {
      const [other, queueName] = [await openWithLastAttempt(1), await openWithAttempts(4)];
      const { steps, finish, consume } = record('last');
      await consume(sourceOf(other)).untilHeld('last');
      // They outnumber the tickets.
      await send(queueName, Array(12).fill('suspect'));
      await interruptTwice(queueName);
      await consume(sourceOf(queueName), kind).untilHeld('suspect');
      await send(queueName, ['email']);
      await send(other, ['charge']);
      await expect.poll(() => steps).toEqual(expect.arrayContaining(['end email', 'end charge']));
      expect(steps).not.toContain('start suspect');
      finish.open();
      await untilEmpty(queueName);
      expect(steps.filter((step) => step === 'end suspect')).toHaveLength(12);
    },
  );

  it('does not start if it was canceled while it had stepped aside', async () => {
    const [other, queueName] = [await openWithLastAttempt(1), await openWithAttempts(4)];
    const { steps, finish, consume } = record('last');
    await consume(sourceOf(other)).untilHeld('last');
    await addSuspect(queueName);
    const { consumer, saw } = startConsumer({
      source: sourceOf(queueName),
      visibilityTimeout: 3_600,
      handler: async ({ body }) => steps.push(body),
    });
    const [[{ messageId }]] = await once(consumer, 'received');
    await send(queueName, ['email']);
    await saw('deleted email');
    await trunkline.cancelMessages({ queueName, messageIds: [messageId] });
    finish.open();
    await saw('stale suspect');
    expect(steps).toEqual(['start last', 'email', 'end last']);
  });

  it('does not start if its queue was paused while it waited to run alone', async () => {
    const [other, queueName] = [await openWithAttempts(3), await openWithAttempts(3)];
    await send(other, ['earlier']);
    await addSuspect(queueName);
    const { steps, finish, consume } = record('earlier');
    await consume(sourceOf(other)).untilHeld('earlier');
    const { untilHeld, saw } = consume(sourceOf(queueName));
    await untilHeld('suspect');
    await trunkline.pauseQueue({ queueName });
    finish.open();
    await saw('released suspect');
    expect(steps).toEqual(inTurn('earlier'));
    await trunkline.resumeQueue({ queueName });
    await expect.poll(() => steps).toContain('end suspect');
  });

  it('waits neither for first attempts nor for long polls', async () => {
    const [other, queueName] = [await openWithAttempts(3), await openWithAttempts(4)];
    await send(other, ['first']);
    await addSuspect(queueName);
    const { steps, finish, consume } = record('first');
    await consume(sourceOf(other)).untilHeld('first');
    consume(sourceOf(queueName));
    await expect.poll(() => steps, { timeout: 10_000 }).toContain('end suspect');
    finish.open();
  });

  it('goes back if its consumer stops while it waits', async () => {
    const [other, queueName] = [await openWithLastAttempt(3), await openWithAttempts(4)];
    await addSuspect(queueName);
    const { steps, finish, consume } = record('last');
    await consume(sourceOf(other)).untilHeld('last');
    const { consumer, history, untilHeld } = consume(sourceOf(queueName));
    await untilHeld('suspect');
    await consumer.stop({ timeoutMs: 0 });
    expect([steps, history]).toEqual([['start last'], ['released suspect']]);
    finish.open();
  });

  it.each([1, 3])('keeps the last of %i attempts from starting beside it', async (attempts) => {
    const [other, queueName] = [await openWithLastAttempt(attempts), await openWithAttempts(4)];
    await addSuspect(queueName);
    const { steps, finish, consume } = record('suspect');
    await consume(sourceOf(queueName)).untilHeld('suspect');
    await consume(sourceOf(other, overDrizzle)).untilReceived();
    finish.open();
    await untilEmpty(other);
    expect(steps).toEqual(inTurn('suspect', 'last'));
  });

  it.each([
    { name: 'single attempts', attempts: 1, type: {} },
    { name: 'a FIFO group', attempts: 3, type: { FifoQueue: true } },
  ])('lets $name catch up between two runs alone', async ({ attempts, type }) => {
    const [other, queueName] = [await openWithAttempts(attempts, type), await openWithAttempts(3)];
    await send(queueName, ['first', 'second']);
    await interruptTwice(queueName);
    const steps: string[] = [];
    const advance = useSteppedClock();
    startConsumer({
      source: sourceOf(other),
      concurrency: 2,
      handler: async () => steps.push('mail'),
    });
    startConsumer({
      source: sourceOf(queueName),
      visibilityTimeout: 600,
      async handler() {
        if (steps.push('export') === 1) {
          await send(other, numbered(12), type.FifoQueue ? 'group' : undefined);
          advance(20_000);
        }
      },
    });
    await untilEmpty(queueName);
    expect(steps).toEqual(['export', ...Array(12).fill('mail'), 'export']);
  });

  it('takes turns with the suspects of another queue, and logs when the first began', async () => {
    const queueNames = [await openWithAttempts(3), await openWithAttempts(3)];
    for (const queueName of queueNames) {
      await send(queueName, [queueName, queueName, queueName]);
      await interruptTwice(queueName);
    }
    const log = vi.spyOn(console, 'error').mockImplementation(() => {});
    onTestFinished(() => log.mockRestore());
    const advance = useSteppedClock();
    const steps: string[] = [];
    for (const queueName of queueNames) {
      startConsumer({
        source: sourceOf(queueName),
        visibilityTimeout: 600,
        async handler({ body }) {
          steps.push(body);
          advance(35_000);
        },
      });
    }
    await Promise.all(queueNames.map(untilEmpty));
    // On a busy machine, a queue can miss a turn.
    const repeats = steps.filter((step, index) => step === steps[index - 1]);
    expect(steps).toHaveLength(6);
    expect(repeats.length, steps.join()).toBeLessThanOrEqual(1);
    expect(log.mock.calls.join('\n')).toMatch(/All queues.*between these runs.*began \d min/);
  });

  it('runs its own last attempt apart from a Drizzle consumer on its pool', async () => {
    const [other, queueName] = [await openWithAttempts(3), await openWithAttempts(3)];
    await send(other, ['earlier']);
    await addSuspect(queueName);
    const { steps, finish, consume } = record('earlier');
    await consume(sourceOf(other, overDrizzle)).untilHeld('earlier');
    await consume(sourceOf(queueName)).untilReceived();
    finish.open();
    await untilEmpty(queueName);
    expect(steps).toEqual(inTurn('earlier', 'suspect'));
  });
});
