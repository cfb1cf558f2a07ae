import type { PoolClient } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';

// Long polls watch only the count deltas, so every change that makes a message due must write one. This applies each
// change to each state in which a receive returns nothing, and then looks at what a receive returns.

const database = useDatabase();
const { pool } = database;
let client: PoolClient;

beforeAll(async () => {
  client = await pool.connect();
});
afterAll(() => client.release());

interface Scene {
  queue: string;
  dead: string;
  isFifo: boolean;
  /** The first message, and its handle if it has been received. */
  id: string | null;
  handle: string | null;
}

const literal = (text: string | null) => (text === null ? 'null' : `'${text}'`);

/** Runs a call such as `pause_queue(:queue)`. */
async function call(scene: Scene, text: string) {
  const values = {
    queue: `${literal(scene.queue)}::text`,
    dead: literal(scene.dead),
    handle: `${literal(scene.handle)}::text`,
    ids: `array[${literal(scene.id)}]::uuid[]`,
  };
  const filled = text.replace(/:(queue|dead|handle|ids)\b/g, (_, name: 'queue') => values[name]);
  return (await client.query(`select * from trunkline.${filled}`)).rows;
}

const send = (body: string) => `send_message(:queue, '${body}'::text, message_group_id => 'group')`;
const receive = `receive_message(:queue, 1, 3600, 'attempt')`;

/** Each state is made by these calls. A list that the type of queue refuses is left out. */
const states: Record<string, string[]> = {
  empty: [],
  delayed: [`set_queue_attributes(:queue, '{"DelaySeconds": "900"}')`, send('a')],
  'delayed with a key': [`send_keyed_message(:queue, 'key', 'a'::text, 'keep', 900)`],
  'in flight': [send('a'), receive],
  'behind the head of its group': [send('a'), send('b'), receive],
  retrying: [send('a'), receive, `fail_message(:queue, :handle, 'failed', 900)`],
  'behind a retry': [send('a'), send('b'), receive, `fail_message(:queue, :handle, 'failed', 900)`],
  'dead-lettered': [send('a'), receive, `dead_letter_message(:queue, :handle, 'invalid')`],
  archived: [send('a'), receive, 'delete_message(:queue, :handle)'],
  'in a paused queue': [send('a'), 'pause_queue(:queue)'],
  'in a paused group': [send('a'), `pause_group(:queue, 'group', 900)`],
  'at the limit': ['set_queue_limits(:queue, max_in_flight => 1)', send('a'), send('b'), receive],
  'at the limit of its group': [
    'set_queue_limits(:queue, max_in_flight_per_group => 1)',
    send('a'),
    send('b'),
    receive,
  ],
};

const changes = [
  send('new'),
  `send(:queue, 'new'::text, message_group_id => 'group')`,
  `send_at_commit(:queue, 'new'::text, message_group_id => 'group')`,
  `send_message_batch(:queue, array['new'], null, null, array['other'])`,
  `send_keyed_message(:queue, 'key', 'new'::text, 'replace', 0)`,
  `send_keyed_job(:queue, 'key', '{}'::text, 'replace', 0)`,
  `receive_message(:queue, 1, 0, 'attempt')`,
  'change_message_visibility(:queue, :handle, 0)',
  'change_message_visibility_batch(:queue, array[:handle], array[0])',
  'release_message(:queue, :handle, 0)',
  'release_message_batch(:queue, array[:handle], 0)',
  `fail_message(:queue, :handle, 'failed', 0)`,
  `dead_letter_message(:queue, :handle, 'invalid')`,
  'delete_message(:queue, :handle)',
  'delete_message_or_ignore(:queue, :handle)',
  'delete_message_batch(:queue, array[:handle])',
  'delete_message_batch_or_ignore(:queue, array[:handle])',
  'expedite_messages(:queue, :ids)',
  'discard_messages(:queue, :ids)',
  'cancel_messages(:queue, :ids)',
  'erase_messages(:queue, :ids)',
  'redrive_messages(:dead, :ids)',
  'replay_messages(:queue, :ids)',
  'start_message_move_task(:dead), trunkline._run_message_move_task(10)',
  'resume_queue(:queue)',
  `resume_group(:queue, 'group')`,
  'set_queue_limits(:queue, null, null, null)',
  `set_queue_attributes(:queue, '{"DelaySeconds": "0"}')`,
];

const neverMakeDue =
  `add_permission cancel_keyed_message create_queue delete_queue pause_group pause_queue purge_queue
  record_message_error remove_permission set_archive_retention tag_queue untag_queue`.split(/\s+/);

const nameOf = (change: string) => change.slice(0, change.indexOf('('));

function rethrowUnlessRefused(error: { code?: string }): undefined {
  if (!error.code?.startsWith('TQ')) {
    throw error;
  }
}

let count = 0;

async function arrange(isFifo: boolean, calls: string[]): Promise<Scene> {
  count += 1;
  const queue = `orders-${count}${isFifo ? '.fifo' : ''}`;
  const scene: Scene = { queue, dead: `dead-${queue}`, isFifo, id: null, handle: null };
  const type = isFifo ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {};
  const RedrivePolicy = { deadLetterTargetArn: scene.dead, maxReceiveCount: 5 };
  await call(scene, `create_queue(:dead, '${JSON.stringify(type)}')`);
  await call(scene, `create_queue(:queue, '${JSON.stringify({ ...type, RedrivePolicy })}')`);
  await call(scene, 'set_archive_retention(:queue, 3600)');
  for (const text of calls) {
    const [row] = await call(scene, text);
    scene.id ??= row?.message_id ?? null;
    scene.handle ??= row?.receipt_handle ?? null;
  }
  return scene;
}

/** Returns whether each queue has a message to receive, and its newest delta. It leaves no trace. */
async function look(scene: Scene) {
  const found = [];
  for (const name of [scene.queue, scene.dead]) {
    const { rows } = await client.query(
      `select max(delta.id) as "deltaId"
      from trunkline.count_deltas as delta join trunkline.queues on queues.id = queue_id
      where name = $1`,
      [name],
    );
    await client.query('savepoint look');
    const messages = await call(scene, `receive_message('${name}')`).catch(rethrowUnlessRefused);
    await client.query('rollback to look');
    found.push({ isDue: Boolean(messages?.length), deltaId: rows[0].deltaId });
  }
  return found;
}

it('writes a count delta with every change that makes a message due', async () => {
  const effective = new Set<string>();
  const silent: string[] = [];
  for (const isFifo of [false, true]) {
    for (const [state, calls] of Object.entries(states)) {
      const scene = await arrange(isFifo, calls).catch(rethrowUnlessRefused);
      if (scene === undefined) {
        continue;
      }
      await client.query('begin; set constraints trunkline.store_at_commit immediate');
      const before = await look(scene);
      await client.query('savepoint change');
      for (const change of changes) {
        const isDone = await call(scene, change).catch(rethrowUnlessRefused);
        for (const [index, after] of (isDone ? await look(scene) : []).entries()) {
          if (after.isDue && !before[index]?.isDue) {
            effective.add(change);
            if (after.deltaId === before[index]?.deltaId) {
              silent.push(`${nameOf(change)}: ${scene.queue}, ${state}`);
            }
          }
        }
        await client.query('rollback to change');
      }
      await client.query('rollback');
    }
  }
  expect(silent).toEqual([]);
  expect(changes.filter((change) => !effective.has(change))).toEqual([]);
});

// The next changes make nothing due at once, but polls must still learn of them.

async function writesDelta(scene: Scene, change: string): Promise<boolean> {
  const newest = async () =>
    (await client.query('select max(id) from trunkline.count_deltas')).rows[0].max;
  const before = await newest();
  await call(scene, change);
  return (await newest()) !== before;
}

const sendJob = (mode: string) => `send_keyed_job(:queue, 'key', '{}'::text, '${mode}', 0)`;
const fail = `fail_message(:queue, :handle, 'failed', 0)`;

it.each([
  ['a send locks a due retry', [sendJob('keep'), receive, fail], sendJob('keep')],
  ['a group is paused', [send('a')], `pause_group(:queue, 'group', 1)`],
  ['a queue is deleted', [], 'delete_queue(:queue)'],
])('writes a count delta when %s', async (_, calls, change) => {
  expect(await writesDelta(await arrange(false, calls), change)).toBe(true);
});

it('writes a count delta when a superseded job has to wait for its locked successor', async () => {
  const scene = await arrange(false, [sendJob('replace'), receive, sendJob('replace')]);
  const sender = await openSession(database);
  await sender.query('begin; select from trunkline.messages where received_at is null for update');
  expect(await writesDelta(scene, `dead_letter_message(:queue, :handle, 'invalid')`)).toBe(true);
});

it('covers every public function that changes a queue', async () => {
  const { rows } = await pool.query(
    `select distinct proname as name from pg_proc
    where pronamespace = 'trunkline'::regnamespace and proname !~ '^_' and provolatile = 'v'
      and proargnames[1] in ('queue_name', 'source_queue_name')`,
  );
  const known = [...changes.map(nameOf), ...neverMakeDue];
  expect(rows.map(({ name }) => name).filter((name) => !known.includes(name))).toEqual([]);
});
