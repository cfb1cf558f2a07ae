import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { onlyItem } from '../../support/values.ts';

// A failover to a lagging standby loses the latest commits, and sets the sequence of message ids back.

const database = useDatabase();
const { pool } = database;
let lastQueue = 0;

async function value(expression: string, ...values: unknown[]) {
  return onlyItem((await pool.query(`select ${expression} as value`, values)).rows).value;
}

async function receive(queueName: string, seconds = 600, connection = pool): Promise<string> {
  const { rows } = await connection.query(
    'select receipt_handle from trunkline.receive_message($1, 1, $2::integer)',
    [queueName, seconds],
  );
  return onlyItem(rows).receipt_handle;
}

async function createQueue(suffix = ''): Promise<string> {
  lastQueue += 1;
  const [name, dead] = [`queue-${lastQueue}${suffix}`, `dead-${lastQueue}${suffix}`];
  const kind = suffix ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {};
  await value('trunkline.create_queue($1, $2)', dead, kind);
  const deadLetterTargetArn = await value(
    `trunkline.get_queue_attributes($1) ->> 'QueueArn'`,
    dead,
  );
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 5 });
  await value('trunkline.create_queue($1, $2)', name, { ...kind, RedrivePolicy });
  return name;
}

const send = `select trunkline.send_message($1, 'body', message_group_id => 'group')`;

/** Returns the handles of a lost message, and of a held one that has the same id. */
async function failOver(queueName: string): Promise<{ lost: string; held: string }> {
  const session = await openSession(database);
  const lastId = await value(`nextval('trunkline.messages_id_seq')`);
  await session.query('begin');
  await session.query(send, [queueName]);
  const lost = await receive(queueName, 600, session as never);
  await session.query('rollback');
  await value(`setval('trunkline.messages_id_seq', $1)`, lastId);
  await pool.query(send, [queueName]);
  const held = await receive(queueName);
  const idOf = (handle: string) => value('trunkline._receipt_message_id($1)', handle);
  expect(await idOf(lost)).toBe(await idOf(held));
  return { lost, held };
}

const readMessages = () =>
  value('(select jsonb_agg(message order by queue_id, id) from trunkline.messages as message)');

describe.each([
  ['standard', ''],
  ['FIFO', '.fifo'],
])('A lost handle of a %s queue', (_kind, suffix) => {
  it.each([
    ['change_message_visibility($1, $2, 0)', 'TQ008'],
    ['change_message_visibility($1, $2, 900)', 'TQ008'],
    ['change_message_visibility_batch($1, array[$2], array[0])', 'TQ008'],
    ['delete_message($1, $2)', 'TQ008'],
    ['delete_message_batch($1, array[$2, $2])', 'TQ008'],
    ['delete_message_or_ignore($1, $2)', false],
    ['release_message($1, $2)', false],
    ['release_message_batch($1, array[$2], 60)', 0],
    [`fail_message($1, $2, 'error')`, 'stale'],
    [`record_message_error($1, $2, 'error')`, false],
    [`dead_letter_message($1, $2, 'reason')`, 'TQ008'],
  ])('leaves the message with its id alone in %s', async (call, outcome) => {
    const queueName = await createQueue(suffix);
    const { lost, held } = await failOver(queueName);
    const before = await readMessages();
    expect(await value(`trunkline.${call}`, queueName, lost).catch(({ code }) => code)).toBe(
      outcome,
    );
    expect(await readMessages()).toEqual(before);
    await value('trunkline.change_message_visibility($1, $2, 60)', queueName, held);
    await value('trunkline.delete_message($1, $2)', queueName, held);
  });
});

describe("The server's visibility change", () => {
  const change = (queueName: string, handles: string[], seconds: number[]) =>
    value(
      `trunkline._change_visibility(trunkline._find_queue($1, 'receive'), $2, $3, true)`,
      queueName,
      handles,
      seconds,
    );

  it('applies only the current handle of a batch, in either order', async () => {
    const queueName = await createQueue();
    const { lost, held } = await failOver(queueName);
    expect(await change(queueName, [lost, held], [0, 900])).toEqual(['missing', 'changed']);
    expect(await change(queueName, [held, lost], [900, 0])).toEqual(['changed', 'missing']);
    expect(await value('(select count(*) from trunkline.receive_message($1))', queueName)).toBe(
      '0',
    );
  });

  it('does not make a lost handle wait for the other message', async () => {
    const queueName = await createQueue();
    const { lost, held } = await failOver(queueName);
    const session = await openSession(database);
    await session.query('begin');
    await session.query('select trunkline.delete_message($1, $2)', [queueName, held]);
    expect(await change(queueName, [lost, held], [0, 0])).toEqual(['missing', 'busy']);
  });

  it('accepts a handle without a mark, as 0.6.0 issued it, after a later receive', async () => {
    const queueName = await createQueue();
    await pool.query(send, [queueName]);
    const handles = await value(
      `array(
        select trunkline._receipt_handle(id, trunkline._receipt_nonce(receipt_key, seed, id))
        from (select trunkline._receipt_nonce_seed() as seed from generate_series(1, 200)) as seeds,
          (select receipt_key from trunkline.queues where name = $1) as queue,
          trunkline._receipt_message_id($2) as id
      )`,
      queueName,
      await receive(queueName),
    );
    const outcomes = await change(queueName, handles, Array(200).fill(60));
    expect(outcomes).toEqual(Array(200).fill('changed'));
  });
});
