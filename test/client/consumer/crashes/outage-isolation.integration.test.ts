import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, fromDrizzle, Trunkline } from '../../../../src/client/index.ts';
import { gate, startConsumer } from '../../../support/consuming.ts';
import { useDatabaseProxy } from '../../../support/database-proxy.ts';
import { openSession } from '../../../support/sessions.ts';
import { createTestPool } from '../../../support/test-pool.ts';
import { onlyItem } from '../../../support/values.ts';
import { useConsumedQueues } from '../consumed-queues.ts';

const { database, trunkline, openWithAttempts, send, counts } = useConsumedQueues();
const proxy = useDatabaseProxy(database);
const visibilityTimeout = 3;

/** Plays a process with a pool of its own, whose handlers run until the test ends. They ignore their signals. */
function startProcess(url: string, isOrm = false) {
  const pool = createTestPool({ connectionString: url });
  pool.on('error', () => {});
  onTestFinished(() => pool.end());
  const client = new Trunkline(isOrm ? fromDrizzle(drizzle(pool), sql) : pool);
  const started: string[] = [];
  let end = gate();
  function consume(queueName: string, options = {}) {
    const source = new DatabaseSource(client, queueName);
    startConsumer({
      source,
      maintenance: false,
      visibilityTimeout,
      requestTimeoutMs: 2_000,
      waitTimeSeconds: 1,
      async handler({ body }) {
        started.push(body);
        await end.opened;
        throw new Error('The database is down.');
      },
      ...options,
    });
    onTestFinished(() => end.open());
    return source;
  }
  function failHandlers() {
    end.open();
    end = gate();
  }
  return { started, consume, failHandlers };
}

async function openWith(attempts: number, bodies: string[], isFifo = false) {
  const queueName = await openWithAttempts(attempts, isFifo ? { FifoQueue: true } : {});
  await send(queueName, bodies, isFifo ? 'acme' : undefined);
  return queueName;
}

async function losses(queueName: string): Promise<number[]> {
  const { rows } = await database.pool.query(
    'select receive_count from trunkline.outage_losses join trunkline.queues on queues.id = queue_id where name = $1',
    [queueName],
  );
  return rows.map((row) => row.receive_count);
}

const abandon = (queueName: string) =>
  trunkline.receiveMessages({ queueName, visibilityTimeout: 0 });

async function cutOff(queueName: string, { hangs = false, onCut = () => {} } = {}) {
  onTestFinished(() => {
    // A pool cannot end while one of its connections hangs.
    proxy.refuse(true);
    reconnect();
  });
  if (hangs) {
    proxy.forNewConnections = 'swallows';
    proxy.swallowPresent();
  } else {
    proxy.refuse(true);
  }
  onCut();
  await expect.poll(() => counts(queueName)).toMatchObject({ inFlight: 0 });
}

function reconnect() {
  proxy.forNewConnections = 'forwards';
  proxy.refuse(false);
}

async function expectIsolation(process: ReturnType<typeof startProcess>) {
  const single = await openWith(1, ['charge']);
  process.consume(single);
  await sleep(3_000);
  expect(await counts(single)).toEqual({ visible: 1, inFlight: 0 });
}

it.each([{}, { attempts: 2 }, { isFifo: true, isOrm: true }, { hangs: true }])(
  'starts a last attempt beside a message that the consumer lost in an outage, with %o',
  async ({ attempts = 3, isFifo = false, isOrm = false, hangs = false }) => {
    const worker = startProcess(proxy.url, isOrm);
    const queueName = await openWith(attempts, ['export'], isFifo);
    worker.consume(queueName);
    await expect.poll(() => worker.started).toEqual(['export']);
    await cutOff(queueName, { hangs });
    if (isFifo) {
      // The next attempt has to wait for this handler.
      worker.failHandlers();
    }
    reconnect();
    await expect.poll(() => worker.started).toEqual(['export', 'export']);
    worker.consume(await openWith(1, ['charge']));
    await expect.poll(() => worker.started).toContain('charge');
  },
);

it('records a loss after a table lock that outlasts the retries of a call', async () => {
  const worker = startProcess(database.url);
  const queueName = await openWith(3, ['export']);
  const source = worker.consume(queueName, { requestTimeoutMs: 1_000 });
  const record = vi.spyOn(source, 'recordOutageLosses');
  await expect.poll(() => worker.started).toEqual(['export']);
  const blocker = await openSession(database);
  await blocker.query('begin; lock table trunkline.messages');
  await expect.poll(() => record.mock.calls.length, { timeout: 30_000 }).toBeGreaterThan(4);
  await blocker.query('rollback');
  await expect.poll(() => losses(queueName)).toEqual([1]);
});

describe('A message that another consumer lost in an outage', () => {
  async function lose(attempts: number, bodies: string[], fails = false) {
    const loser = startProcess(proxy.url);
    const queueName = await openWith(attempts, bodies);
    const source = loser.consume(queueName, { concurrency: bodies.length });
    await expect.poll(() => loser.started.toSorted()).toEqual(bodies);
    vi.spyOn(source, 'receive').mockRejectedValue(new Error('Leave the messages to the peer.'));
    await cutOff(queueName, { onCut: () => fails && loser.failHandlers() });
    return { queueName, peer: startProcess(database.url) };
  }

  it('is an ordinary retry if that consumer reconnects first', async () => {
    const { queueName, peer } = await lose(2, ['a', 'b', 'c']);
    reconnect();
    await expect.poll(() => losses(queueName)).toEqual([1, 1, 1]);
    const find = vi.spyOn(peer.consume(queueName), 'findOutageLosses');
    await expect.poll(() => peer.started).toHaveLength(3);
    expect(find).not.toHaveBeenCalled();
  });

  it.each([false, true])(
    'holds up a last attempt only until that consumer reconnects (its handler failed: %s)',
    async (fails) => {
      const { queueName, peer } = await lose(3, ['export'], fails);
      peer.consume(queueName);
      await expect.poll(() => peer.started).toEqual(['export']);
      await expectIsolation(peer);
      reconnect();
      await expect.poll(() => peer.started).toEqual(['export', 'charge']);
    },
  );

  it('runs its last attempt alone only until that consumer reconnects', async () => {
    const { queueName, peer } = await lose(2, ['a', 'b', 'c']);
    peer.consume(queueName);
    await expect.poll(() => peer.started).toHaveLength(1);
    peer.consume(await openWith(5, ['mail']));
    await sleep(1_000);
    expect(peer.started).toHaveLength(1);
    reconnect();
    await expect.poll(() => peer.started.toSorted()).toEqual(['a', 'b', 'c', 'mail']);
  });

  it.each(['before', 'after'])(
    'keeps an interrupted last attempt from pausing the pool, if it starts %s that consumer reconnects',
    async (order) => {
      const { queueName, peer } = await lose(3, ['export']);
      const retry = () => peer.consume(queueName, { backoff: () => 600 });
      if (order === 'before') {
        const find = vi.spyOn(retry(), 'findOutageLosses');
        await expect.poll(() => peer.started).toEqual(['export']);
        reconnect();
        await expect.poll(() => find).toHaveResolvedWith([true]);
      } else {
        reconnect();
        await expect.poll(() => losses(queueName)).toEqual([1]);
        retry();
        await expect.poll(() => peer.started).toEqual(['export']);
      }
      const unanswered = await openWith(2, ['last']);
      await abandon(unanswered);
      const receive = vi.spyOn(peer.consume(unanswered), 'receive');
      await expect.poll(() => receive.mock.calls.length).toBeGreaterThan(1);
      peer.consume(await openWith(5, ['mail']), { handler: () => peer.started.push('mail') });
      await expect.poll(() => peer.started).toEqual(['export', 'mail']);
      peer.failHandlers();
      await expect.poll(() => peer.started).toEqual(['export', 'mail', 'last']);
    },
  );

  it('waits for a slow last attempt only until that consumer reconnects', async () => {
    const { queueName, peer } = await lose(3, ['export']);
    peer.consume(await openWith(1, ['charge']));
    await expect.poll(() => peer.started).toEqual(['charge']);
    peer.consume(queueName);
    await sleep(3_000);
    expect(peer.started).toEqual(['charge']);
    reconnect();
    await expect.poll(() => peer.started).toEqual(['charge', 'export']);
  });
});

describe('A message is still isolated', () => {
  it.each(['before', 'during'])('if it was also in a crash %s the outage', async (crash) => {
    const worker = startProcess(proxy.url);
    const queueName = await openWith(5, ['export']);
    await (crash === 'before' && abandon(queueName));
    worker.consume(queueName);
    await expect.poll(() => worker.started).toHaveLength(1);
    await cutOff(queueName);
    worker.failHandlers();
    await (crash === 'during' && abandon(queueName));
    reconnect();
    await expect.poll(() => worker.started).toHaveLength(2);
    await expectIsolation(worker);
  });

  it('after its second outage, which its handler may have caused', async () => {
    const worker = startProcess(proxy.url);
    const queueName = await openWith(5, ['export']);
    worker.consume(queueName);
    for (const attempt of [1, 2]) {
      await expect.poll(() => worker.started).toHaveLength(attempt);
      await expect.poll(() => losses(queueName)).toHaveLength(attempt - 1);
      await cutOff(queueName);
      reconnect();
    }
    await expect.poll(() => worker.started).toHaveLength(3);
    await expectIsolation(worker);
  });

  it.each([
    { cause: 'a heartbeat timed out because of it', afterOutage: false },
    { cause: 'it had survived a short outage before', afterOutage: true },
  ])('if it blocked the event loop, and $cause', async ({ afterOutage }) => {
    const worker = startProcess(proxy.url);
    const queueName = await openWith(5, ['export']);
    const source = worker.consume(queueName);
    const heartbeat = vi.spyOn(source, 'changeVisibility');
    heartbeat.mockImplementationOnce(() =>
      afterOutage ? Promise.reject(new Error('down')) : new Promise(() => {}),
    );
    await expect
      .poll(() => heartbeat.mock.calls.length, { interval: 10 })
      .toBeGreaterThan(afterOutage ? 3 : 0);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, visibilityTimeout * 1_000 + 200);
    await expect.poll(() => worker.started).toHaveLength(2);
    await expectIsolation(worker);
  });
});

it('keeps a loss until its message is gone, and takes none for another delivery', async () => {
  const queueName = await openWith(5, ['export']);
  const source = new DatabaseSource(trunkline, queueName);
  const reap = () =>
    database.pool.query(`select trunkline._run_maintenance_task('reap outage losses', null)`);
  const first = onlyItem(await abandon(queueName));
  await source.recordOutageLosses([
    { ...first, receiveCount: 2 },
    { ...first, receiptHandle: `AAAA${first.receiptHandle.slice(4)}`, receiveCount: 0 },
    { ...first, receiptHandle: 'invalid' },
  ]);
  expect(await losses(queueName)).toEqual([]);

  const second = onlyItem(await abandon(queueName));
  await source.recordOutageLosses([first]);
  const third = onlyItem(await abandon(queueName));
  await reap();
  expect(await source.findOutageLosses([third, second])).toEqual([false, true]);
  await source.delete([third]);
  await reap();
  expect(await losses(queueName)).toEqual([]);
});

it('asks only once if the role may not look for losses', async () => {
  const worker = startProcess(database.url);
  const queueName = await openWith(5, ['export']);
  await abandon(queueName);
  const find = vi.spyOn(worker.consume(queueName), 'findOutageLosses').mockResolvedValue(undefined);
  await expect.poll(() => find).toHaveBeenCalled();
  await expectIsolation(worker);
  expect(find).toHaveBeenCalledOnce();
});
