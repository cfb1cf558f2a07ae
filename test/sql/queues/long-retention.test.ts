import { expect, it } from 'vitest';
import { findShortRetentions, readRetentions } from '../../../src/admin/dead-letter-retention.ts';
import { openConsole } from '../../admin/console/console-port.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { call, createQueue, receiveOne, send } from '../../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const day = 86_400;
const tenYears = 3_650 * day;

const retaining = (seconds: number, more: object = {}): Promise<string> =>
  createQueue(pool, { MessageRetentionPeriod: seconds, ...more });

async function forward(name: string): Promise<void> {
  await pool.query(
    `select trunkline._copy_home_columns(id, trunkline._home_columns(queues)) from trunkline.queues where name = $1`,
    [name],
  );
  await pool.query(`update trunkline.queues set forwards_to = 'other' where name = $1`, [name]);
}

async function deadLetter(queueName: string, ageDays: number): Promise<string> {
  const { message_id, receipt_handle } = await receiveOne(pool, queueName);
  await pool.query(
    'update trunkline.messages set sent_at = sent_at - make_interval(days => $2) where message_id = $1',
    [message_id, ageDays],
  );
  await call(pool, 'dead_letter_message', { queue_name: queueName, receipt_handle, reason: 'Bad' });
  return message_id;
}

const failingInto = (deadLetterTargetArn: string): object => ({
  RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 },
});

it.each([
  [60, 900],
  [4_003, 3_002],
  [tenYears, 236_520_000],
])('lets a queue with a retention of %i s delay by %i s', async (retention, limit) => {
  const name = await retaining(retention, { DelaySeconds: limit });
  await expect(retaining(retention, { DelaySeconds: limit + 1 })).rejects.toThrow(`and ${limit}`);
  await send(pool, name, 'a', { delay_seconds: limit });
  await expect(send(pool, name, 'a', { delay_seconds: limit + 1 })).rejects.toThrow(`<= ${limit}`);
  await forward(name);
  await expect(send(pool, name, 'a', { delay_seconds: limit + 1 })).rejects.toThrow(`<= ${limit}`);
});

it('refuses a retention of more than ten years', async () => {
  await expect(retaining(tenYears + 1)).rejects.toThrow('cannot be raised');
});

it.each([
  `create_queue('lowered', '{"MessageRetentionPeriod": 86401}')`,
  `create_queue('lowered', '{"DelaySeconds": 61}')`,
  `send_message('existing', 'a', 901)`,
])("keeps a limit below AWS's in %s", async (statement) => {
  const session = await openSession(database);
  await session.query(`begin;
    select trunkline.create_queue('existing');
    update trunkline.settings set delay_limit_seconds = 60, retention_limit_seconds = 86400`);
  await expect(session.query(`select trunkline.${statement}`)).rejects.toThrow(/invalid/i);
});

it('accepts a long retention and delay in the console', async () => {
  const request = await openConsole(database);
  const Attributes = { MessageRetentionPeriod: String(30 * day) };
  const { body: queue } = await request('actions/CreateQueue', {
    body: { QueueName: 'console', Attributes },
  });
  const act = async (action: string, input: object): Promise<number> =>
    (await request(`actions/${action}`, { body: { ...queue, ...input } })).status;
  expect(
    await act('SetQueueAttributes', { Attributes: { MessageRetentionPeriod: String(40 * day) } }),
  ).toBe(200);
  expect(await act('SendMessage', { MessageBody: 'a', DelaySeconds: 30 * day })).toBe(200);
  expect(await act('SendMessage', { MessageBody: 'a', DelaySeconds: 30 * day + 1 })).toBe(400);
});

it.each([
  { source: 14, target: 4, isElsewhere: false, age: 3, warns: true },
  { source: 15, target: 4, isElsewhere: false, age: 0, warns: false },
  { source: 15, target: 4, isElsewhere: true, age: 0, warns: false },
  { source: 90, target: 90, isElsewhere: false, age: 3, warns: false },
])(
  'dead-letters a message that is three days old: %o',
  async ({ source, target, isElsewhere, age, warns }) => {
    const dead = await retaining(target * day);
    const name = await retaining(source * day, failingInto(dead));
    if (isElsewhere) {
      await forward(dead);
    }
    await send(pool, name, 'a');
    const { rows } = await pool.query(
      'select round(extract(epoch from now() - sent_at) / 86400)::integer as age from trunkline.messages where message_id = $1',
      [await deadLetter(name, 3)],
    );
    expect(rows).toEqual([{ age }]);
    const warnings = findShortRetentions(await readRetentions(pool));
    expect(warnings.some((warning) => warning.source.name === name)).toBe(warns);
  },
);

it('removes an expired dead letter although an older message has failed since', async () => {
  const dead = await retaining(day);
  const [long, short] = [
    await retaining(tenYears, failingInto(dead)),
    await retaining(4 * day, failingInto(dead)),
  ];
  await send(pool, long, 'reminder');
  await send(pool, short, 'expired');
  const [expired, reminder] = [await deadLetter(short, 2), await deadLetter(long, 1_000)];
  await pool.query('select trunkline._expire_messages(100)');
  const { rows } = await pool.query(
    'select state from trunkline.message_status($1, $2::uuid) union all select state from trunkline.message_status($3, $4::uuid)',
    [short, expired, long, reminder],
  );
  expect(rows).toEqual([{ state: 'gone' }, { state: 'dead_lettered' }]);
});
