import { beforeAll, beforeEach, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { createQueue, send } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';
import { sample } from './reports.ts';

const { pool } = useDatabase();

// A lower limit lets a small queue be sampled.
beforeAll(async () => {
  await pool.query(
    'create or replace function trunkline._max_counted_hidden() returns bigint immutable return 2',
  );
});

// There is only one sample a minute.
beforeEach(async () => {
  await pool.query('delete from trunkline.queue_statistics');
});

const ofQueue = 'queue_id = (select id from trunkline.queues where name = $1)';

/** Creates a queue with delayed messages. */
async function createHidden(count: number): Promise<string> {
  const name = await createQueue(pool, { DelaySeconds: 900 });
  for (let number = 0; number < count; number += 1) {
    await send(pool, name, `${number}`);
  }
  return name;
}

/** Puts the first message in flight, as of some seconds before `now`. */
async function receivedBefore(name: string, now: Date, seconds: number): Promise<void> {
  await pool.query(
    `update trunkline.messages set receive_count = 1, received_at = $2::timestamptz - make_interval(secs => $3)
    where ${ofQueue} and body = '0'`,
    [name, now, seconds],
  );
}

/** Returns the age in seconds that the view shows some seconds after `now`. */
async function ageAfter(name: string, now: Date, seconds: number): Promise<number | null> {
  const later = new Date(now.getTime() + seconds * 1_000).toISOString();
  await pool.query(
    `create or replace function trunkline._clock() returns timestamptz stable return timestamptz '${later}'`,
  );
  const { rows } = await pool.query(
    'select extract(epoch from oldest_in_flight_age)::float8 as age from trunkline.queue_backlog where queue_name = $1',
    [name],
  );
  return rows[0].age;
}

/** Stores a sample of the kind that receives use, which has counts but no age. */
async function sampleCounts(name: string, now: Date, seconds: number): Promise<void> {
  await pool.query(
    `insert into trunkline.queue_progress (queue_id, in_flight_sample, hidden_sample, sampled_at)
    select id, 1, 3, $2::timestamptz + make_interval(secs => $3) from trunkline.queues where name = $1`,
    [name, now, seconds],
  );
}

it('takes the age from the sample only above the limit for counting', async () => {
  const [few, many, now] = [await createHidden(2), await createHidden(3), new Date()];
  await receivedBefore(few, now, 100);
  await receivedBefore(many, now, 100);
  await sample(pool, now);
  expect(await ageAfter(few, now, 30)).toBe(130);
  expect(await ageAfter(many, now, 30)).toBe(100);
  const { rows } = await pool.query(
    `select oldest_in_flight_age from trunkline.queue_statistics where ${ofQueue}`,
    [few],
  );
  expect(rows).toEqual([{ oldest_in_flight_age: null }]);
});

it('reads the messages if the sample is old, is from the future or has no age', async () => {
  const [name, now] = [await createHidden(3), new Date()];
  await receivedBefore(name, now, 100);
  await sample(pool, now);
  expect(await ageAfter(name, now, -30)).toBe(70);
  await sampleCounts(name, now, 110);
  expect(await ageAfter(name, now, 121)).toBe(221);
  await pool.query('update trunkline.queue_statistics set oldest_in_flight_age = null');
  expect(await ageAfter(name, now, 115)).toBe(215);
});

it('has no age without a message in flight, and zero for one that came after the sample', async () => {
  const [name, now] = [await createHidden(3), new Date()];
  await sample(pool, now);
  expect(await ageAfter(name, now, 1)).toBeNull();
  await receivedBefore(name, now, -5);
  await sampleCounts(name, now, 10);
  expect(await ageAfter(name, now, 20)).toBe(0);
});

it("is left out by a server's role that lacks the reporting functions", async () => {
  const [name, now, server] = [await createHidden(3), new Date(), await temporaryRole(pool)];
  await receivedBefore(name, now, 100);
  await pool.query(`grant usage on schema trunkline to ${server};
    grant all on all tables in schema trunkline to ${server};
    grant all on all routines in schema trunkline to ${server};
    revoke all on function trunkline._report_oldest_in_flight_age from ${server};
    set local role ${server};
    select trunkline._sample_statistics()`);
  const { rows } = await pool.query(
    `select in_flight::integer, oldest_in_flight_age from trunkline.queue_statistics where ${ofQueue}`,
    [name],
  );
  expect(rows).toEqual([{ in_flight: 1, oldest_in_flight_age: null }]);
});
