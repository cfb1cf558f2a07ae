import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { fromPgPool } from '../../../../src/client/database/adapters/pg.ts';
import { Consumer, DatabaseSource, Trunkline } from '../../../../src/client/index.ts';
import { gate } from '../../../support/consuming.ts';
import { holdTimers, until } from '../../../support/server-events.ts';
import { useConsumedQueues } from '../consumed-queues.ts';

// Some ORMs reconnect for a statement that is pending or starts after their pool was closed.

const { database, openQueue } = useConsumedQueues();

/** An adapter that holds back the responses to matching statements. */
function holdResponses(pattern: string) {
  const inner = fromPgPool(database.pool);
  const release = gate();
  const counts = { started: 0, pending: 0, held: 0 };
  async function run<Result>(text: string, work: Promise<Result>) {
    counts.started += 1;
    counts.pending += 1;
    const result = await work;
    if (text.includes(pattern)) {
      counts.held += 1;
      await release.opened;
    }
    counts.pending -= 1;
    return result;
  }
  const connection: typeof inner = {
    query: (text, values) => run(text, inner.query(text, values)),
    transaction: (work) => run('transaction', inner.transaction(work)),
  };
  return { trunkline: new Trunkline(connection, { maximumPauseMs: 1 }), counts, release };
}

it.for(['_find_commits(', '_check_idle_queues', 'run_maintenance_step', 'transaction'])(
  'stops only after a pending %s',
  async (pattern) => {
    const { trunkline, counts, release } = holdResponses(pattern);
    const source = new DatabaseSource(trunkline, await openQueue());
    const consumer = new Consumer({ source, transactionalHandler: async () => {} });
    consumer.start();
    await until(() => counts.held > 0);
    // The stop's deadline must not pass on a busy machine.
    holdTimers(1_000);
    const pendingAtStop = consumer.stop().then(() => counts.pending);
    await sleep(100);
    release.open();
    expect(await pendingAtStop).toBe(0);
  },
);

it('stops even if a background statement hangs', async () => {
  const { trunkline, counts, release } = holdResponses('_find_commits(');
  const source = new DatabaseSource(trunkline, await openQueue());
  const consumer = new Consumer({ source, handler: async () => {} });
  consumer.start();
  await until(() => counts.held > 0);
  await consumer.stop();
  expect(counts.pending).toBeGreaterThan(0);
  release.open();
});

it('starts no statement after the last poll has ended', async () => {
  const { trunkline, counts, release } = holdResponses('trunkline._find_');
  const polling = new AbortController();
  const request = { queueName: await openQueue(), waitTimeSeconds: 20, signal: polling.signal };
  const polled = trunkline.receiveMessages(request);
  // The watcher and the idle checks each have a statement under way.
  await until(() => counts.held >= 2);
  polling.abort();
  await polled;
  const { started } = counts;
  release.open();
  await sleep(100);
  expect(counts.started).toBe(started);
});
