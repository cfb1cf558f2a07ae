import { beforeEach, describe, expect, it } from 'vitest';
import { Maintenance } from '../../../src/engine/maintenance/maintenance.ts';
import { useDatabase } from '../../support/database.ts';
import { serviceNamed } from '../../support/maintenance-services.ts';
import { call, createQueue, deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';
import { historyOf, outcomesOf, sample, sampleSince } from './reports.ts';

const database = useDatabase();
const { pool } = database;

const start = new Date('2040-01-01T00:00:00Z');
const later = (seconds: number) => new Date(start.getTime() + seconds * 1000);

async function forget(limit: number, now: Date): Promise<number> {
  const { rows } = await pool.query<{ reaped: number }>(
    'select trunkline._reap_statistics($1, $2)::integer as reaped',
    [limit, now],
  );
  return onlyItem(rows).reaped;
}

describe('The history of a queue', () => {
  it('has a row for each minute in which it changed, with the messages added and removed since the row before', async () => {
    const name = await createQueue(pool);
    await send(pool, name, 'a');
    await send(pool, name, 'b', { delay_seconds: 900 });
    await sample(pool, later(10));
    await send(pool, name, 'c');
    await deleteMessage(pool, name, (await receiveOne(pool, name)).receipt_handle);
    await receiveOne(pool, name);
    await sample(pool, later(75));
    expect(await historyOf(pool, name)).toEqual([
      {
        sampled_at: later(10),
        // As of that time, which is long after the delay.
        visible: 2,
        in_flight: 0,
        delayed: 0,
        added: null,
        removed: null,
        elapsed_seconds: null,
      },
      {
        sampled_at: later(75),
        visible: 2,
        in_flight: 0,
        delayed: 0,
        added: 1,
        removed: 1,
        elapsed_seconds: 65,
      },
    ]);
  });

  it('continues over a purge and after the queue was deleted', async () => {
    const name = await createQueue(pool);
    await send(pool, name, 'a');
    await sample(pool, later(300));
    await call(pool, 'purge_queue', { queue_name: name });
    await sample(pool, later(360));
    await call(pool, 'delete_queue', { queue_name: name });
    await sample(pool, later(420));
    expect(await historyOf(pool, name)).toMatchObject([
      { visible: 1, added: null },
      { visible: 0, added: null },
    ]);
  });
});

describe('Sampling', () => {
  it('writes a sample of the queues that changed, and of no other', async () => {
    for (let count = 0; count < 100; count += 1) {
      await createQueue(pool);
    }
    const [busy, idle] = [await createQueue(pool), await createQueue(pool)];
    await send(pool, idle, 'a');
    let position = await sampleSince(pool, undefined, later(3_000));
    const countSamples = async () => {
      const { rows } = await pool.query<{ count: number }>(
        'select count(*)::integer as count from trunkline.queue_statistics',
      );
      return onlyItem(rows).count;
    };
    const before = await countSamples();
    for (const minute of [1, 2, 3]) {
      await send(pool, busy, 'a');
      position = await sampleSince(pool, position, later(3_000 + 60 * minute));
    }
    expect(position.is_sampled).toBe(true);
    expect(await countSamples()).toBe(before + 3);
    expect(await historyOf(pool, idle)).toHaveLength(1);
    // Nor when all queues are looked at.
    expect(await sample(pool, later(3_300))).toBe(false);
    expect(await countSamples()).toBe(before + 3);
  });

  it('finds changes without a message that was added or removed', async () => {
    const name = await createQueue(pool);
    await send(pool, name, 'a');
    const hidden = { visible: 0, in_flight: 1 };
    const visible = { visible: 1, in_flight: 0 };
    let position = await sampleSince(pool, undefined, later(4_000));
    await receiveOne(pool, name);
    await pool.query(
      `update trunkline.messages as message set visible_at = $2
      from trunkline.queues as queue
      where queue.id = message.queue_id and queue.name = $1`,
      [name, later(4_100)],
    );
    for (const seconds of [4_060, 4_120, 4_180]) {
      position = await sampleSince(pool, position, later(seconds));
    }
    expect(await historyOf(pool, name)).toMatchObject([
      { ...visible, sampled_at: later(4_000) },
      { ...hidden, sampled_at: later(4_060), added: 0, elapsed_seconds: 60 },
      { ...visible, sampled_at: later(4_120), added: 0, elapsed_seconds: 60 },
    ]);
  });

  it('records in which time the first change after a pause happened', async () => {
    const name = await createQueue(pool);
    let position = await sampleSince(pool, undefined, later(20_000));
    position = await sampleSince(pool, position, later(25_000));
    await send(pool, name, 'a');
    position = await sampleSince(pool, position, later(25_070));
    // A server that has just started does not know until when nothing changed.
    await send(pool, name, 'b');
    await sample(pool, later(25_500));
    expect(await historyOf(pool, name)).toMatchObject([
      { added: null, elapsed_seconds: null },
      { added: 1, elapsed_seconds: 70 },
      { added: 1, elapsed_seconds: 430 },
    ]);
  });

  it('continues after a minute that another server sampled', async () => {
    const name = await createQueue(pool);
    const position = await sampleSince(pool, undefined, later(30_000));
    await send(pool, name, 'a');
    await sample(pool, later(30_070));
    const seen = await sampleSince(pool, position, later(30_075));
    expect(seen).toMatchObject({ is_sampled: false, sampled_at: later(30_070) });
    await send(pool, name, 'b');
    await sampleSince(pool, seen, later(30_140));
    expect(await historyOf(pool, name)).toMatchObject([
      { added: null },
      { added: 1, elapsed_seconds: 70 },
      { added: 1, elapsed_seconds: 70 },
    ]);
  });

  it('samples once in a minute, also with many servers at the same time', async () => {
    const name = await createQueue(pool);
    const sampled = await Promise.all(Array.from({ length: 12 }, () => sample(pool, later(6_000))));
    expect(sampled.filter(Boolean)).toHaveLength(1);
    await send(pool, name, 'a');
    expect(await sample(pool, later(6_059))).toBe(false);
    expect(await sample(pool, later(6_060))).toBe(true);
    expect(await historyOf(pool, name)).toHaveLength(2);
  });

  it('samples in the servers, which remove old samples too', async () => {
    const name = await createQueue(pool);
    const { rows } = await pool.query<{ year_ago: Date; month_ago: Date }>(
      `select
        clock_timestamp() - interval '1 year' as year_ago,
        clock_timestamp() - interval '1 month' as month_ago`,
    );
    const { year_ago, month_ago } = onlyItem(rows);
    for (const at of [year_ago, month_ago]) {
      await sample(pool, at);
      await send(pool, name, 'a');
    }
    expect(await historyOf(pool, name)).toHaveLength(2);
    const errors: unknown[] = [];
    const maintenance = new Maintenance(
      [await serviceNamed(pool, 'sample statistics'), await serviceNamed(pool, 'reap statistics')],
      (_service, error) => errors.push(error),
    );
    maintenance.start();
    await maintenance.stop();
    expect(errors).toEqual([]);
    expect(await historyOf(pool, name)).toMatchObject([
      { sampled_at: month_ago, added: 1 },
      { visible: 2, added: 1 },
    ]);
    const isRecent = await pool.query(
      `select from trunkline.queue_history
      where queue_name = $1 and sampled_at > clock_timestamp() - interval '1 minute'`,
      [name],
    );
    expect(isRecent.rows).toHaveLength(1);
  });
});

describe('Samples past their retention', () => {
  const hour = 3_600;
  const day = 86_400;

  beforeEach(async () => {
    await pool.query(
      'truncate trunkline.queue_statistics, trunkline.hourly_statistics, trunkline.former_queues',
    );
    await pool.query('delete from trunkline.queues');
  });

  async function sendAndSample(name: string, times: number[]): Promise<void> {
    for (const seconds of times) {
      await send(pool, name, 'a');
      await sample(pool, later(seconds));
    }
  }

  async function forgetAll(seconds: number): Promise<void> {
    while ((await forget(1_000, later(seconds))) > 0) {}
  }

  it('merges whole hours in batches, the oldest first', async () => {
    const name = await createQueue(pool);
    await sendAndSample(name, [0, 60, 120, hour, hour + 60, 2 * hour]);
    expect(await forget(1_000, later(2 * day + hour - 1))).toBe(0);
    expect(await forget(1, later(2 * day + 2 * hour))).toBe(3);
    expect(await forget(1_000, later(2 * day + 2 * hour))).toBe(2);
    expect(await forget(1_000, later(2 * day + 2 * hour))).toBe(0);
    expect(await historyOf(pool, name)).toMatchObject([
      { sampled_at: later(120), visible: 3, added: 2, elapsed_seconds: 120 },
      { sampled_at: later(hour + 60), visible: 5, added: 2, elapsed_seconds: hour - 60 },
      { sampled_at: later(2 * hour), visible: 6, added: 1, elapsed_seconds: hour - 60 },
    ]);
    expect(await outcomesOf(pool, name)).toMatchObject({ sent: 6 });
  });

  it('removes hourly rows after 90 days, also those of a deleted queue', async () => {
    const name = await createQueue(pool);
    await sendAndSample(name, [0, 60, day]);
    await call(pool, 'delete_queue', { queue_name: name });
    await sample(pool, later(day + 60));
    await forgetAll(89 * day);
    expect(await outcomesOf(pool, name)).toMatchObject({ sent: 3 });
    await forgetAll(90 * day + hour);
    expect(await outcomesOf(pool, name)).toMatchObject({ sent: 1 });
    await forgetAll(92 * day);
    expect(await historyOf(pool, name)).toEqual([]);
  });

  it('keeps the last figures of an idle queue, and counts on from them', async () => {
    const name = await createQueue(pool);
    await sendAndSample(name, [0, 60]);
    await forgetAll(100 * day);
    expect(await historyOf(pool, name)).toMatchObject([{ sampled_at: later(60), visible: 2 }]);
    expect(await outcomesOf(pool, name)).toMatchObject({ sent: 0 });
    await send(pool, name, 'a');
    await call(pool, 'delete_queue', { queue_name: name });
    await forgetAll(100 * day);
    await sample(pool, later(100 * day));
    expect(await outcomesOf(pool, name)).toMatchObject({ sent: 1 });
  });

  it('merges samples after the retention that is set', async () => {
    const name = await createQueue(pool);
    await sendAndSample(name, [0, 60]);
    await pool.query(`update trunkline.settings set statistics_retention = '10 minutes'`);
    expect(await forget(1_000, later(hour + 599))).toBe(0);
    expect(await forget(1_000, later(hour + 601))).toBe(2);
    await expect(
      pool.query(`update trunkline.settings set statistics_retention = '1 year'`),
    ).rejects.toMatchObject({ code: '23514' });
    await pool.query('update trunkline.settings set statistics_retention = default');
  });
});
