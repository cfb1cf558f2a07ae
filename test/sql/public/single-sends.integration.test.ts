import * as fc from 'fast-check';
import type { DatabaseError } from 'pg';
import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { createQueue } from '../../support/sql-api-calls.ts';

// One message takes a shortcut that a batch of two does not. Both must accept, refuse and store the same.

const { pool } = useDatabase();

const mostly = <Value>(usual: Value[], unusual: Value[]) =>
  fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom(...usual) },
    { weight: 1, arbitrary: fc.constantFrom(...unusual) },
  );
const attribute = (StringValue: string, name = 'a', DataType = 'String') =>
  JSON.stringify({ [name]: { DataType, StringValue } });

const anyMessage = fc.tuple(
  mostly(['a', 'ü'.repeat(500), 'x'.repeat(1_024)], [null, '', '\u0001', 'ü'.repeat(513)]),
  mostly([null, 0, 1, 900], [-1, 901, 10 ** 12]),
  mostly(
    [null, attribute('b'), attribute('x'.repeat(18)), attribute('1.5', 'n', 'Number')],
    [
      '{}',
      'null',
      '[]',
      '{"a": null}',
      attribute(''),
      attribute('b', 'AWS.a'),
      attribute('b', 'ä'),
    ],
  ),
  mostly([null, 'tenant'], ['', 'two words', 'x'.repeat(129)]),
  mostly([null], ['once', '']),
  mostly([null, 'Root=1'], ['', '\uffff']),
);

const single = 'send_message($1, $2::text, $3::bigint, $4::jsonb, $5, $6, $7)';
const keyed = `send_keyed_message(
  $1, gen_random_uuid()::text, $2::text, 'keep', $3::bigint, null, $4::jsonb, $5, coalesce($6, $7)
)`;
const types = ['text', 'bigint', 'jsonb', 'text', 'text', 'text'];
const batchOf = (count: number) =>
  `send_message_batch($1, ${types.map((type, index) => `array_fill($${index + 2}::${type}, '{${count}}')`)})`;

/** Returns the error, or what was stored for the first message. */
async function outcomeOf(call: string, queueName: string, values: unknown[]): Promise<unknown> {
  let sent: { message_id: string; sequence_number?: string | null };
  try {
    [sent] = (await pool.query(`select * from trunkline.${call}`, [queueName, ...values])).rows;
  } catch (error) {
    const { code, message, hint } = error as DatabaseError;
    return { code, message, hint };
  }
  const { rows } = await pool.query(
    `select to_jsonb(message) - '{queue_id, id, message_id, sent_at, visible_at, message_key}'::text[] as row,
      (visible_at - sent_at)::text as delay, trunkline._embedded_row_id(message_id) = id as has_its_id,
      trunkline._sequence_number(id) = $2 as has_its_number
    from trunkline.messages as message where message_id = $1`,
    [sent.message_id, sent.sequence_number],
  );
  return { rows };
}

it.each([false, true])(
  'treats one message like a batch; noisy groups: %s',
  { timeout: 600_000 },
  async (isNoisy) => {
    const queueName = await createQueue(pool, { MaximumMessageSize: 1_024, DelaySeconds: 7 });
    if (isNoisy) {
      await pool.query(
        `with queue as (update trunkline.queues set has_noisy_groups = true where name = $1 returning id)
        insert into trunkline.noisy_groups (queue_id, group_id, noisy_since) select id, 'noisy', now() from queue`,
        [queueName],
      );
    }
    let accepted = 0;
    await fc.assert(
      fc.property(fc.noBias(anyMessage), async (values) => {
        const expected = await outcomeOf(batchOf(2), queueName, values);
        expect(await outcomeOf(single, queueName, values)).toEqual(expected);
        expect(await outcomeOf(batchOf(1), queueName, values)).toEqual(expected);
        const isAccepted = Object.hasOwn(expected as object, 'rows');
        accepted += isAccepted ? 4 : 0;
        // A keyed send takes no deduplication ID.
        if (values[4] === null) {
          expect(await outcomeOf(keyed, queueName, values)).toEqual(expected);
          accepted += isAccepted ? 1 : 0;
        }
      }),
      { numRuns: isNoisy ? 40 : runLength({ quick: 200, full: 3_000 }) },
    );
    const { rows } = await pool.query(
      'select visible + delayed as stored from trunkline.queue_backlog where queue_name = $1',
      [queueName],
    );
    expect(accepted).toBeGreaterThan(0);
    expect(Number(rows[0].stored)).toBe(accepted);
  },
);

it.each([false, true])(
  'treats one FIFO message like a batch; content-based deduplication: %s',
  { timeout: 600_000 },
  async (isContentBased) => {
    // Each queue gets the same steps. The second message of the batch is a duplicate of the first.
    const calls = [batchOf(2), single, batchOf(1)];
    const attributes = {
      FifoQueue: true,
      ContentBasedDeduplication: isContentBased,
      MaximumMessageSize: 1_024,
      DelaySeconds: isContentBased ? 0 : 900,
    };
    const anyFifoMessage = fc
      .tuple(
        fc.oneof(
          anyMessage,
          fc.constantFrom(...['a', 'b'].map((body) => [body, 0, null, null, null, null])),
        ),
        mostly([null, 0], [1, -1]),
        mostly(['g', 'h'], [null, '', 'two words']),
        mostly([null, 'a', 'b', 'c', 'd', 'e', 'f'], ['', 'x'.repeat(129)]),
      )
      .map(([[body, , attributes, , , trace], delay, group, id]) => [
        body,
        delay,
        attributes,
        group,
        id,
        trace,
      ]);
    const ofQueue = 'queue_id = (select id from trunkline.queues where name = $1)';
    const anyStep = fc.oneof(
      { weight: 3, arbitrary: anyFifoMessage },
      {
        weight: 1,
        arbitrary: fc.constantFrom(
          'drain',
          'drain',
          `update trunkline.message_groups set is_confirmed_empty = emptied_at is not null where ${ofQueue}`,
          `update trunkline.deduplications set expires_at = now() where ${ofQueue}`,
          `select trunkline.set_queue_attributes($1, '{"DeduplicationScope": "queue"}')`,
          `select trunkline.set_queue_attributes($1, '{"DeduplicationScope": "messageGroup"}')`,
        ),
      },
    );
    const drain = `select trunkline.delete_message_batch($1, array(
      select receipt_handle
      from trunkline._receive_messages(trunkline._find_queue($1, 'any'), 10, 30, 120000, now() + interval '900 seconds')
      where message_id is not null
    ))`;

    async function perform(step: string | unknown[], call: string, queueName: string) {
      let outcome: unknown;
      if (typeof step !== 'string') {
        outcome = await outcomeOf(call, queueName, step);
      } else {
        await pool.query(step === 'drain' ? drain : step, [queueName]);
      }
      const { rows } = await pool.query(
        `select
          (select sum(added) from trunkline.count_deltas where ${ofQueue}) as added,
          array(select body from trunkline.messages where ${ofQueue} order by id) as bodies,
          array(
            select row(deduplication_id, scope, expires_at - sent_at)::text
            from trunkline.deduplications as known
            left join (select id, sent_at from trunkline.messages) as message using (id)
            where ${ofQueue} and expires_at > now() order by 1
          ) as deduplications,
          array(
            select row(group_id, emptied_at is null, is_confirmed_empty, (
              select array[id = head_id, visible_at = known.visible_at]
              from trunkline.messages where queue_id = known.queue_id and group_id = known.group_id
              order by id limit 1
            ))::text
            from trunkline.message_groups as known where ${ofQueue} order by 1
          ) as groups`,
        [queueName],
      );
      return { outcome, ...rows[0] };
    }

    let reopened = 0;
    await fc.assert(
      fc.property(fc.noBias(fc.array(anyStep, { minLength: 30, maxLength: 30 })), async (steps) => {
        const queueNames = await Promise.all(calls.map(() => createQueue(pool, attributes)));
        let empty = 0;
        for (const step of steps) {
          const states = [];
          for (const [index, call] of calls.entries()) {
            states.push(await perform(step, call, String(queueNames[index])));
          }
          expect(states.slice(1)).toEqual([states[0], states[0]]);
          const stillEmpty = states[0].groups.filter((row: string) => /^\(.,f/.test(row)).length;
          reopened += stillEmpty < empty ? 1 : 0;
          empty = stillEmpty;
        }
      }),
      { numRuns: runLength({ quick: 8, full: 50 }), endOnFailure: true },
    );
    expect(reopened).toBeGreaterThan(0);
  },
);

it.each(['[0:0]={"not valid"}', '{{"not valid"}}', '{}', '{a,b}'])(
  'does not overlook the group IDs %s beside one body',
  async (groupIds) => {
    await expect(
      pool.query(
        `select trunkline.send_message_batch($1, array['a'], array[1], message_group_ids => $2)`,
        [await createQueue(pool), groupIds],
      ),
    ).rejects.toMatchObject({ code: 'TQ012' });
  },
);
