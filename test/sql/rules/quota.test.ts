import { expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours, type Queue } from './queue.ts';
import { rulesIn } from './rule.ts';
import { bothTypes, deletes, kinds, receives, type Way } from './ways.ts';

// The samples below claim messages that do not exist. A receive that counts therefore finds room, and one that is held
// back has trusted the sample. test/sql/counts/quota.test.ts fills real queues.

const rule = rulesIn(useDatabase());

/** So many hidden messages make the sampling interval 1,000 seconds, which a busy machine does not outlast. */
const hidden = 99_900_000;
const quota = hidden - 10;

/** Sends the messages long before any sample. */
async function prepare(queue: Queue, bodies: string): Promise<void> {
  await queue.send(bodies);
  await queue.pass(9 * hours);
  await queue.session.query('begin');
  await setQuota(queue, quota);
}

async function setQuota(queue: Queue, limit: number): Promise<void> {
  await queue.session.query(
    'update trunkline.settings set in_flight_limit_standard = $1, in_flight_limit_fifo = $1',
    [limit],
  );
}

/** Stores a sample, and marks all deltas as folded. The ages are in seconds. */
async function sample(queue: Queue, inFlight: number, age = 0, foldAge = age): Promise<void> {
  await queue.run(
    `insert into trunkline.queue_progress (
      queue_id, in_flight_sample, hidden_sample, sampled_at, watched_until, folded_through
    )
    select
      id, $2, ${hidden}, now() - $3::interval, trunkline._watched_until(${hidden}, now() - $4::interval),
      (select max(id) from trunkline.count_deltas)
    from trunkline.queues where name = $1`,
    inFlight,
    age,
    foldAge,
  );
}

/** Returns the bodies that a receive would get, and undoes it. */
async function offered(queue: Queue, way: Way): Promise<string> {
  await queue.session.query('savepoint offer');
  const bodies = await queue.bodies(way).catch((error) => error.code);
  await queue.session.query('rollback to offer');
  return bodies;
}

const refusal = (queue: Queue) => (queue.isFifo ? '' : 'TQ002');

rule(
  'Above a quota of 20,000, a fresh sample decides how much room there is under the current quota',
  receives,
  bothTypes,
  async (queue, way) => {
    await prepare(queue, 'abc');
    await sample(queue, quota + 1);
    expect(await offered(queue, way)).toBe(refusal(queue));
    await setQuota(queue, quota + 3);
    expect(await offered(queue, way)).toHaveLength(2);
    await setQuota(queue, quota + 1);
    expect(await offered(queue, way)).toBe(refusal(queue));
  },
);

rule(
  'Near a quota of up to 20,000, the messages are counted',
  receives,
  bothTypes,
  async (queue, way) => {
    await prepare(queue, 'a');
    await setQuota(queue, 20_000);
    await sample(queue, 20_000);
    // With more hidden messages than a count examines, a fresh sample would be used at any quota.
    await queue.session.query(
      `update trunkline.queue_progress set hidden_sample = 20000, sampled_at = clock_timestamp()`,
    );
    expect(await offered(queue, way)).toBe('a');
    await queue.session.query('delete from trunkline.queue_progress');
    await sample(queue, 20_000, hours);
    expect(await offered(queue, way)).toBe('a');
  },
);

rule(
  'The messages are counted if the sample is from the future, or is stale and precedes a fold',
  receives,
  bothTypes,
  async (queue, way) => {
    await prepare(queue, 'a');
    for (const [age, foldAge] of [
      [-hours, -hours],
      [2_001, 0],
      [hours, hours - 1],
    ]) {
      await queue.session.query('delete from trunkline.queue_progress');
      await sample(queue, quota, age, foldAge);
      expect(await offered(queue, way), `${age}`).toBe('a');
    }
  },
);

rule(
  'An idle queue stays full until more timeouts have ended than it has messages in excess',
  receives,
  bothTypes,
  async (queue, way) => {
    await prepare(queue, 'abc');
    await queue.handles(60, 1);
    await queue.handles(600, 1);
    await sample(queue, quota + 1, hours);
    expect(await offered(queue, way)).toBe(refusal(queue));
    await queue.pass(60);
    expect(await offered(queue, way)).toBe(refusal(queue));
    await queue.pass(600);
    expect(await offered(queue, way)).toContain('c');
  },
);

rule(
  'A delete makes room in an idle queue at once, but is not credited against a fresh sample',
  receives,
  bothTypes,
  async (queue, way) => {
    await prepare(queue, 'ab');
    const handles = await queue.handles(hours, 1);
    await sample(queue, quota, hours);
    await queue.accepts(deletes['SQL single'], handles);
    expect(await offered(queue, way)).toHaveLength(1);
    await queue.session.query('update trunkline.queue_progress set sampled_at = now()');
    expect(await offered(queue, way)).toBe(refusal(queue));
  },
);

rule('A purge makes room at once', receives, bothTypes, async (queue, way) => {
  await prepare(queue, 'a');
  await sample(queue, quota);
  await queue.run('select trunkline.purge_queue($1)');
  await queue.send('b');
  expect(await offered(queue, way)).toBe('b');
});

rule('max_in_flight stays exact near the quota', receives, bothTypes, async (queue, way) => {
  await queue.run('select trunkline.set_queue_limits($1, max_in_flight => 2)');
  await prepare(queue, 'abc');
  await sample(queue, quota - 10);
  expect(await queue.bodies(way)).toHaveLength(2);
  expect(await queue.bodies(way)).toBe('');
});

rule(
  "A job's queue has no quota, whether counted or sampled",
  receives,
  bothTypes,
  async (queue, way) => {
    await queue.run(kinds.job);
    await prepare(queue, 'abc');
    await queue.handles(hours, 1);
    await setQuota(queue, 1);
    expect(await offered(queue, way)).toBe('bc');
    await setQuota(queue, quota);
    await sample(queue, quota + 1);
    expect(await offered(queue, way)).toBe('bc');
    await queue.run('select trunkline.set_queue_limits($1, max_in_flight => 9)');
    expect(await offered(queue, way)).toBe('bc');
  },
);
