import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { openParty } from '../../support/sessions.ts';
import { call, createQueue, send } from '../../support/sql-api-calls.ts';
import {
  bodies,
  createTopic,
  fifoQueue,
  raw,
  select,
  subscribeNewQueue,
} from '../topics/topic-calls.ts';
import { createSchedule, later, newYear, overview, sendDue } from './schedule-calls.ts';

const database = useDatabase();
const { pool } = database;

beforeEach(() => pool.query('truncate trunkline.schedules, trunkline.schedule_names'));

async function fifoTarget(kind: string) {
  if (kind === 'queue') {
    const queue = await createQueue(pool, fifoQueue);
    return { queue, target: { queue_name: queue } };
  }
  const topic_name = await createTopic(pool, { FifoTopic: true });
  return {
    queue: await subscribeNewQueue(pool, topic_name, raw, fifoQueue),
    target: { topic_name },
  };
}

/** The first letter of a name is its group. */
function add(target: object, schedule_name: string, seconds = 0) {
  const send_at = later(newYear, seconds);
  return createSchedule(pool, {
    ...target,
    schedule_name,
    send_at,
    message_group_id: schedule_name[0],
  });
}

/** Returns the bodies of a queue's scheduled messages in the order of their sends, without receiving them. */
async function stored(queue: string): Promise<string[]> {
  const { rows } = await pool.query(
    `select body from trunkline.queue_messages where queue_name = $1 and body <> 'direct' order by sequence_number`,
    [queue],
  );
  return rows.map(({ body }) => body);
}

describe.each(['queue', 'topic'])('A later schedule of a group in a FIFO %s', (kind) => {
  it.each([
    `delete_schedule('a1')`,
    `pause_schedule('a1')`,
    `resume_schedule('a1')`,
    `send_schedule_now('a1')`,
    `update_schedule('a1', message_group_id => 'c')`,
  ])('waits for an open %s, and follows its rollback', async (change) => {
    const { queue, target } = await fifoTarget(kind);
    for (const name of ['a1', 'a2', 'a3', 'b1']) {
      await add(target, name);
    }
    const party = await openParty(database);
    await party.begin();
    await party.client.query(`select trunkline.${change}`);
    await sendDue(pool);
    expect(await bodies(pool, queue)).toEqual(['b1']);
    expect((await overview(pool, 'a2'))?.last_error).toBe(
      'An earlier schedule, a1, of the message group a is locked or waiting.',
    );
    await party.rollback();
    await sendDue(pool);
    expect(await bodies(pool, queue)).toEqual(['a1', 'a2', 'a3']);
  });

  it.each(['delete_schedule', 'pause_schedule'])('is sent once %s commits', async (change) => {
    const { queue, target } = await fifoTarget(kind);
    await add(target, 'a1');
    await add(target, 'a2');
    const party = await openParty(database);
    await party.begin();
    await select(party.client, change, 'a1');
    await sendDue(pool);
    await party.commit();
    await sendDue(pool);
    expect(await bodies(pool, queue)).toEqual(['a2']);
  });

  it('names the group and the queue that another sender has locked', async () => {
    const { queue, target } = await fifoTarget(kind);
    await add(target, 'a1');
    const party = await openParty(database);
    await party.begin();
    await send(party.client, queue, 'x', { message_group_id: 'a', message_deduplication_id: 'd' });
    await sendDue(pool);
    expect((await overview(pool, 'a1'))?.last_error).toBe(
      `Another transaction is sending to the message group a of the queue ${queue}.`,
    );
  });
});

it('does not overtake a schedule that was committed behind the position of a pass', async () => {
  const { queue, target } = await fifoTarget('queue');
  await add(target, 'a1', 0);
  await add(target, 'a2', 2);
  const now = later(newYear, 3);
  await pool.query('select trunkline._send_due_schedules(2000, $1, $2)', [
    { started_at: now, from: [later(newYear, 1)] },
    now,
  ]);
  await sendDue(pool, now);
  expect(await bodies(pool, queue)).toEqual(['a1', 'a2']);
});

it('keeps many batches of one group in order, and retries them less and less often', async () => {
  const { queue, target } = await fifoTarget('queue');
  const names = Array.from({ length: 250 }, (_, index) => `a${index}`);
  await pool.query(
    `select trunkline.create_schedule(name, $1, message_body => name, send_at => $2, message_group_id => 'a')
    from unnest($3::text[]) as name`,
    [queue, newYear, names],
  );
  await add(target, 'b1', 1);
  const party = await openParty(database);
  await party.begin();
  await select(party.client, 'delete_schedule', 'a0');
  await sendDue(pool, later(newYear, 1));
  expect(await bodies(pool, queue)).toEqual(['b1']);
  await sendDue(pool, later(newYear, 401));
  expect((await overview(pool, 'a249'))?.next_attempt_at).toEqual(later(newYear, 501));
  await party.rollback();
  await sendDue(pool, later(newYear, 501));
  expect(await stored(queue)).toEqual(['b1', ...names]);
});

it('follows an earlier schedule at once if it only came first in the scan', async () => {
  const { queue, target } = await fifoTarget('queue');
  await add(target, 'a1');
  await add(target, 'a2');
  await pool.query(
    `update trunkline.schedules
    set is_blocked = true, failing_since = due_at, attempt_at = due_at + case name when 'a1' then interval '1s' else '0' end`,
  );
  await sendDue(pool, later(newYear, 600));
  await sendDue(pool, later(newYear, 600));
  expect(await stored(queue)).toEqual(['a1', 'a2']);
});

it('is not held up by an earlier run that is skipped or fails', async () => {
  const { queue, target } = await fifoTarget('queue');
  const group = { ...target, message_group_id: 'a' };
  await createSchedule(pool, { ...group, cron: '0 0 1 7 *', missed_runs: 'skip' });
  await createSchedule(pool, { ...group, message_body: 'x'.repeat(2_000) });
  await add(target, 'a1');
  await select(pool, 'set_queue_attributes', queue, { MaximumMessageSize: 1_024 });
  await sendDue(pool);
  await add(target, 'a2');
  await sendDue(pool);
  expect(await bodies(pool, queue)).toEqual(['a1', 'a2']);
});

// Two transactions stay open from step to step. Each uses its own schedules, so that no step waits.
const party = fc.nat(1);
const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      name: fc.constantFrom('create', 'create', 'move', 'delete', 'pause', 'resume'),
      party,
      number: fc.nat(3),
      second: fc.nat(4),
    }),
  },
  fc.record({ name: fc.constantFrom('commit', 'rollback', 'send'), party }),
  {
    weight: 2,
    arbitrary: fc.record({ name: fc.constant('maintain'), limit: fc.constantFrom(1, 50, 2_000) }),
  },
);

interface Pending {
  name: string;
  group: string;
}

it('sends each schedule once and never ahead of an earlier one, whatever transactions do', async () => {
  const parties = [await openParty(database), await openParty(database)] as const;
  const readPending = async (): Promise<Pending[]> => {
    const { rows } = await pool.query(
      `select name, group_id as "group" from trunkline.schedules where paused_at is null order by due_at, created_at`,
    );
    return rows;
  };
  const property = fc.property(
    fc.constantFrom('queue', 'topic'),
    fc.array(step, { minLength: 15, maxLength: 40 }),
    async (kind, steps) => {
      await pool.query('delete from trunkline.schedules');
      const { queue, target } = await fifoTarget(kind);
      let now = later(newYear, 1);
      let state: unknown = null;
      let sentCount = 0;
      const maintain = async (limit: number) => {
        now = later(now, 0.4);
        const before = await readPending();
        const { rows } = await pool.query(
          'select * from trunkline._send_due_schedules($1, $2, $3)',
          [limit, state, now],
        );
        state = rows[0].state;
        const left = (await readPending()).map(({ name }) => name);
        const sent = (await stored(queue)).slice(sentCount);
        sentCount += sent.length;
        for (const group of ['a', 'b']) {
          const inOrder = before.filter((one) => one.group === group).map(({ name }) => name);
          const own = sent.filter((name) => name[0] === group);
          expect([...own, ...left.filter((name) => name[0] === group)]).toEqual(inOrder);
        }
      };
      for (const [index, name] of ['a00', 'a10', 'a01', 'a11', 'b03', 'b13'].entries()) {
        await add(target, name, 1 + (index % 4));
      }
      try {
        await Promise.all(parties.map((one) => one.begin()));
        for (const one of steps) {
          if (one.name === 'maintain') {
            await maintain(one.limit);
            continue;
          }
          const { client } = parties[one.party as 0 | 1];
          if (!('number' in one)) {
            await (one.name === 'send'
              ? send(client, queue, 'direct', {
                  message_group_id: one.party ? 'a' : 'b',
                  message_deduplication_id: crypto.randomUUID(),
                })
              : client.query(`${one.name} and chain`));
            continue;
          }
          const message_group_id = one.number < 3 ? 'a' : 'b';
          const schedule_name = `${message_group_id}${one.party}${one.number}`;
          const send_at = later(newYear, one.second);
          if (one.name === 'create') {
            await createSchedule(client, { ...target, schedule_name, message_group_id, send_at });
          } else if (await overview(client, schedule_name)) {
            await (one.name === 'move'
              ? call(client, 'update_schedule', { schedule_name, send_at })
              : select(client, `${one.name}_schedule`, schedule_name));
          }
        }
      } finally {
        await Promise.all(parties.map((one) => one.rollback()));
      }
      for (let round = 0; round < 3; round++) {
        now = later(now, 600);
        await maintain(2_000);
      }
      expect(await readPending()).toEqual([]);
    },
  );
  await fc.assert(property, { numRuns: runLength({ quick: 20, full: 400 }) });
}, 600_000);
