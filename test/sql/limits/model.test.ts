import fc from 'fast-check';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { openSession } from '../../support/sessions.ts';
import { kinds, LimitedQueue } from './limited-queue.ts';

const database = useDatabase();
const { pool } = database;

/** A receive of one message. Times are in seconds, and exact in binary. */
interface Delivery {
  handle: string;
  at: number;
  until: number;
  /** The clients whose open transactions received and deleted it. */
  receivedBy: number | undefined;
  deletedBy?: number | undefined;
  isDeleted?: boolean;
}

const client = fc.nat(2);
const anyStep = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({
      do: fc.constant('receive' as const),
      client,
      limit: fc.constantFrom(1, 2, 10, 60),
      timeout: fc.constantFrom(0, 2, 30),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ do: fc.constant('delete' as const), client, pick: fc.nat() }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constantFrom(...(['begin', 'commit', 'rollback'] as const)),
      client,
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('wait' as const),
      seconds: fc.constantFrom(0.25, 0.75, 1, 2),
    }),
  },
);

it('never exceeds a limit, and delivers all that it allows while no transaction is open', {
  timeout: 120_000,
}, async () => {
  const sessions = await Promise.all([0, 1, 2].map(() => openSession(database)));
  const property = fc.asyncProperty(
    fc.constantFrom(...kinds),
    fc.constantFrom(null, 1, 3, 70),
    fc.constantFrom(null, 0.5, 2, 20),
    fc.array(anyStep, { minLength: 25, maxLength: 40 }),
    async (kind, maxInFlight, maxPerSecond, steps) => {
      fc.pre(maxInFlight !== null || maxPerSecond !== null);
      const queue = await LimitedQueue.create(pool, { maxInFlight, maxPerSecond }, kind, 150);
      const tokens = maxPerSecond === null ? Number.POSITIVE_INFINITY : Math.max(maxPerSecond, 1);
      const margin = maxPerSecond !== null && maxPerSecond >= 2 && maxPerSecond <= 20 ? 0.1 : 0.025;
      const period = maxPerSecond === null ? 1 : tokens / maxPerSecond + margin;
      const open = new Set<number>();
      let deliveries: Delivery[] = [];
      let at = 0;
      const held = () => deliveries.filter((each) => !each.isDeleted && each.until > at);

      for (const step of steps) {
        if (step.do === 'wait') {
          at += step.seconds;
          continue;
        }
        const on = sessions[step.client];
        const owner = open.has(step.client) ? step.client : undefined;
        if (step.do === 'receive') {
          const allowed = Math.min(
            step.limit,
            (maxInFlight ?? Number.POSITIVE_INFINITY) -
              held().filter(({ deletedBy }) => deletedBy !== step.client).length,
            tokens - deliveries.filter((each) => each.at + period > at).length,
            150 - deliveries.filter((each) => each.isDeleted || each.until > at).length,
          );
          const handles = await queue.receive({ ...step, at, ...(on && { on }) });
          expect(handles.length).toBeLessThanOrEqual(Math.max(allowed, 0));
          expect(open.size > 0 ? allowed : handles.length).toBe(allowed);
          const until = at + step.timeout;
          deliveries.push(...handles.map((handle) => ({ handle, at, until, receivedBy: owner })));
        } else if (step.do === 'delete') {
          const own = held().filter(
            ({ receivedBy = step.client, deletedBy }) =>
              receivedBy === step.client && deletedBy === undefined,
          );
          const delivery = own[step.pick % own.length];
          if (delivery) {
            await queue.delete([delivery.handle], on);
            Object.assign(delivery, { deletedBy: owner, isDeleted: owner === undefined });
          }
        } else if (step.do === 'begin' && owner === undefined) {
          await on?.query('begin');
          open.add(step.client);
        } else if (step.do !== 'begin' && open.delete(step.client)) {
          await on?.query(step.do);
          const isCommit = step.do === 'commit';
          deliveries = deliveries.filter(({ receivedBy }) => isCommit || receivedBy !== owner);
          for (const each of deliveries) {
            each.receivedBy = each.receivedBy === owner ? undefined : each.receivedBy;
            if (each.deletedBy === owner) {
              Object.assign(each, { deletedBy: undefined, isDeleted: isCommit });
            }
          }
        }
      }
    },
  );
  await fc.assert(
    property.afterEach(async () => {
      await Promise.all(sessions.map((session) => session.query('rollback')));
    }),
    { numRuns: runLength({ quick: 6, full: 40 }) },
  );
});

it.each(['standard', 'fifo'] as const)(
  'holds while transactions race: %s',
  async (kind) => {
    const total = runLength({ quick: 120, full: 400 });
    const limits = { maxInFlight: 5, maxPerSecond: 100 };
    const queue = await LimitedQueue.create(pool, limits, kind, total);
    const times: number[] = [];
    let held = 0;
    let mostHeld = 0;
    const levels = ['read committed', 'read committed', 'repeatable read', 'serializable'];

    await Promise.all(
      [...levels, ...levels].map(async (level) => {
        const session = await openSession(database);
        while (times.length < total) {
          const rows = await session
            .query(
              `begin isolation level ${level};
            select receipt_handle, extract(epoch from first_received_at) * 1000000 as at
            from trunkline.receive_message('${queue.name}', 3, 3600);
            commit`,
            )
            .then((results) => [results].flat()[1]?.rows ?? [])
            .catch(async (error) => {
              expect(error).toMatchObject({ code: '40001' });
              await session.query('rollback');
              return [];
            });
          held += rows.length;
          mostHeld = Math.max(mostHeld, held);
          times.push(...rows.map((row) => Number(row.at)));
          await session.query('select pg_sleep(0.005)');
          held -= rows.length;
          await queue.delete(
            rows.map((row) => row.receipt_handle),
            session,
          );
        }
      }),
    );

    expect(mostHeld).toBeLessThanOrEqual(limits.maxInFlight);
    times.sort((a, b) => a - b);
    const spans = times.slice(limits.maxPerSecond).map((at, index) => at - (times[index] ?? 0));
    expect(Math.min(...spans)).toBeGreaterThanOrEqual(1_000_000);
  },
  120_000,
);
