import fc from 'fast-check';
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
const types = ['text', 'bigint', 'jsonb', 'text', 'text', 'text'];
const batchOf = (count: number) =>
  `send_message_batch($1, ${types.map((type, index) => `array_fill($${index + 2}::${type}, '{${count}}')`)})`;

/** Returns the error, or what was stored for the first message. */
async function outcomeOf(call: string, queueName: string, values: unknown[]): Promise<unknown> {
  let sent: { message_id: string; sequence_number: string | null };
  try {
    [sent] = (await pool.query(`select * from trunkline.${call}`, [queueName, ...values])).rows;
  } catch (error) {
    const { code, message, hint } = error as DatabaseError;
    return { code, message, hint };
  }
  const { rows } = await pool.query(
    `select to_jsonb(message) - '{id, message_id, sent_at, visible_at}'::text[] as row,
      (visible_at - sent_at)::text as delay, trunkline._embedded_row_id(message_id) = id as has_its_id
    from trunkline.messages as message where message_id = $1`,
    [sent.message_id],
  );
  return { rows, sequenceNumber: sent.sequence_number };
}

it.each([false, true])(
  'treats one message like a batch; noisy groups: %s',
  { timeout: 120_000 },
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
      fc.asyncProperty(fc.noBias(anyMessage), async (values) => {
        const expected = await outcomeOf(batchOf(2), queueName, values);
        expect(await outcomeOf(single, queueName, values)).toEqual(expected);
        expect(await outcomeOf(batchOf(1), queueName, values)).toEqual(expected);
        accepted += Object.hasOwn(expected as object, 'rows') ? 4 : 0;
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
