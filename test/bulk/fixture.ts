import type { Pool } from 'pg';
import { type Job, Trunkline } from '../../src/client/index.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import type { TestDatabase } from '../support/database.ts';

export type Kind = 'standard' | 'FIFO' | 'job';

/** Where the messages are when an operation starts. JSON and long ones are visible, and the latter fill enough pages to change a plan. */
export type State =
  | 'unsent'
  | 'visible'
  | 'long'
  | 'JSON'
  | 'in flight'
  | 'retrying'
  | 'exhausted'
  | 'dead'
  | 'archived';

export interface Fixture {
  database: TestDatabase;
  /** Has one connection, so that it can be made to report its statistics. */
  pool: Pool;
  trunkline: Trunkline<Pool>;
  /** Only deployed for the kind `job`, whose messages have keys. */
  job: Job<unknown>;
  /** The name of the queue, and of a topic to which it subscribes. */
  queueName: string;
  /** The name of its dead-letter queue. */
  dead: string;
  bodies: string[];
  groups: string[];
  messageIds: string[];
  receiptHandles: string[];
}

/** Returns the first column of a query's rows. */
export async function column(pool: Pool, text: string, ...values: unknown[]): Promise<string[]> {
  const { rows } = await pool.query({ text, values, rowMode: 'array' });
  return rows.map(([value]) => value);
}

/** Receives in batches until none is left, and returns the receipt handles. */
export async function receiveAll(
  pool: Pool,
  queueName: string,
  onBatch?: (handles: string[]) => Promise<unknown>,
): Promise<string[]> {
  const receive = 'select receipt_handle from trunkline.receive_message($1, 100, 600)';
  const handles: string[] = [];
  for (;;) {
    const batch = await column(pool, receive, queueName);
    if (batch.length === 0) {
      return handles;
    }
    handles.push(...batch);
    await onBatch?.(batch);
  }
}

/** A deploy opens a session, which costs more than most operations. So later fixtures copy the queues of the first. */
async function deploy(
  { database, pool }: Pick<Fixture, 'database' | 'pool'>,
  job: Job<unknown>,
): Promise<void> {
  const [copy] = await column(pool, `select to_regclass('public.deployed_queues')`);
  if (copy === null) {
    await applyQueues(database.url, { jobs: [job] });
    await pool.query('create table public.deployed_queues as table trunkline.queues');
  } else {
    await pool.query(
      'insert into trunkline.queues overriding system value table public.deployed_queues',
    );
  }
}

/** Creates a queue with an archive and a dead-letter queue, and puts messages into a state. */
export async function createFixture(
  { database, pool }: Pick<Fixture, 'database' | 'pool'>,
  { kind, state, size }: { kind: Kind; state: State; size: number },
): Promise<Fixture> {
  const suffix = kind === 'FIFO' ? '.fifo' : '';
  const [queueName, dead] = [`bulk${suffix}`, kind === 'job' ? 'failed-jobs' : `dead${suffix}`];
  const run = (call: string, ...values: unknown[]) =>
    column(pool, `select * from trunkline.${call}`, queueName, ...values);
  const trunkline = new Trunkline(pool);
  const job = trunkline.defineJob(queueName, { handler() {}, onFailed() {} });
  if (kind === 'job') {
    await deploy({ database, pool }, job);
  } else {
    const fifo = (name: string) =>
      suffix ? { [name]: true, ContentBasedDeduplication: true } : {};
    const RedrivePolicy = {
      deadLetterTargetArn: dead,
      maxReceiveCount: state === 'exhausted' ? 1 : 2,
    };
    await pool.query('select trunkline.create_queue($1, $2)', [dead, fifo('FifoQueue')]);
    await run('create_queue($1, $2)', { ...fifo('FifoQueue'), RedrivePolicy });
    await run('set_archive_retention($1, 3600)');
    if (state === 'unsent') {
      await run('create_topic($1, $2)', fifo('FifoTopic'));
      await run('subscribe($1, $1)');
    }
  }

  const bodies = Array.from({ length: size }, (_, index) =>
    state === 'JSON'
      ? JSON.stringify({ customer: 42, index })
      : `message ${index}`.padEnd(state === 'long' ? 1_000 : 0),
  );
  const groups = bodies.map((_, index) => (suffix ? `group-${Math.floor(index / 4)}` : 'group'));
  const send = 'send_message_batch($1, $2::text[], message_group_ids => $3)';
  const keyed = bodies.map((value) => ({ value, key: value.trim(), messageGroupId: 'group' }));
  const sendAll = () => (kind === 'job' ? job.sendEach(keyed) : run(send, bodies, groups));
  const messageIds = state === 'unsent' ? [] : await sendAll();
  const isReceived = ['in flight', 'retrying', 'exhausted'].includes(state);
  const receiptHandles = isReceived ? await receiveAll(pool, queueName) : [];
  if (state === 'retrying') {
    await run('release_message_batch($1, $2, 600)', receiptHandles);
  } else if (state === 'exhausted') {
    await run(
      'change_message_visibility_batch($1, $2, $3::bigint[])',
      receiptHandles,
      bodies.map(() => 0),
    );
  } else if (state === 'dead') {
    await run('redrive_messages($1, $2::uuid[], $3)', messageIds, dead);
  } else if (state === 'archived') {
    await run('discard_messages($1, $2::uuid[])', messageIds);
  }
  const names = { queueName, dead };
  return { database, pool, trunkline, job, ...names, bodies, groups, messageIds, receiptHandles };
}
