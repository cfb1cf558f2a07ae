import type { Pool } from 'pg';
import { expect, vi } from 'vitest';
import { Maintenance } from '../../src/engine/maintenance/maintenance.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import { type Call, callerOf, startAdminPort } from '../admin/console/console-port.ts';
import { expireMessages, reapQueueTombstones } from '../support/background-work.ts';
import { commandsFor } from '../support/command.ts';
import { runTasks } from '../support/move-tasks.ts';
import { openServer } from '../support/server.ts';
import { column, type Fixture, type Kind, receiveAll, type State } from './fixture.ts';

/** Returns how many messages it has handled, which must be all of them. */
type Run = (fixture: Fixture) => Promise<number>;

export type Operation = [name: string, state: State, run: Run, quickSize?: number];

/**
 * For operations that handle all messages in one statement. A cost that depends on their number shows at five times the
 * small size, whereas the other operations need many steps, and more than a batch of 1,000.
 */
const atOnce = (...some: Operation[]): Operation[] =>
  some.map(([name, state, run]) => [name, state, run, 500]);

/** Counts the rows of a query whose parameters name members of the fixture, as in `:queueName`. */
function rows(source: string): Run {
  return async (fixture) => {
    const values: unknown[] = [];
    const text = source.replace(
      /(?<!:):(\w+)/g,
      (_, name: keyof Fixture) => `$${values.push(fixture[name])}`,
    );
    return Number(await column(fixture.pool, `select count(*) from ${text}`, ...values));
  };
}

const repair = (name: string, outcome: string, queue = ':queueName'): Run =>
  rows(`trunkline.${name}(${queue}, :messageIds::uuid[]) where outcome = '${outcome}'`);

/** For an operation that reports no count. It tells by the queue's counts, which take few rows to read. */
function leaving(figure: string, expected: 'all' | 'none', run: (f: Fixture) => Promise<unknown>) {
  return async (fixture: Fixture): Promise<number> => {
    await run(fixture);
    const attribute = `select trunkline.get_queue_attributes($1) ->> 'ApproximateNumberOf${figure}'`;
    const count = Number(await column(fixture.pool, attribute, fixture.queueName));
    return expected === 'all' ? count : fixture.bodies.length - count;
  };
}

const filling = (run: (f: Fixture) => Promise<unknown>) => leaving('Messages', 'all', run);
const emptying = (run: (f: Fixture) => Promise<unknown>) => leaving('Messages', 'none', run);
const settling = (run: (f: Fixture) => Promise<unknown>) =>
  leaving('MessagesNotVisible', 'none', run);

/** Repeats a task of maintenance, in small batches, until it has removed every message. */
const removing =
  (batch: (pool: Pool, limit: number) => Promise<number>, first?: Run): Run =>
  async (fixture) => {
    await first?.(fixture);
    while ((await batch(fixture.pool, 50)) > 0) {}
    return fixture.bodies.length - (await rows('trunkline.messages')(fixture));
  };

const search =
  (filter: object, newestFirst = false): Run =>
  async ({ pool, queueName }) => {
    let [count, cursor] = [0, null];
    do {
      const { rows } = await pool.query(
        'select messages, next_cursor from trunkline.search_messages($1, $2, 100, $3, $4)',
        [queueName, filter, newestFirst, cursor],
      );
      count += rows[0].messages.length;
      cursor = rows[0].next_cursor;
    } while (cursor !== null);
    return count;
  };

const erasing =
  (filter: object): Run =>
  async ({ pool }) => {
    const text = 'select sum(message_count) from trunkline.erase_matching($1)';
    return Number(await column(pool, text, filter));
  };

const sql: Operation[] = [
  ...atOnce(
    [
      'send_message_batch',
      'unsent',
      rows(
        'trunkline.send_message_batch(:queueName, :bodies::text[], message_group_ids => :groups)',
      ),
    ],
    ...['send_at_commit', 'publish_at_commit'].map(
      (name): Operation => [
        name,
        'unsent',
        rows(`(
        select trunkline.${name}(:queueName, body, message_group_id => group_id)
        from unnest(:bodies::text[], :groups::text[]) as given (body, group_id)
      ) as called`),
      ],
    ),
    [
      'publish_batch',
      'unsent',
      rows('trunkline.publish_batch(:queueName, :bodies::text[], message_group_ids => :groups)'),
    ],
    ...['delete_message_batch', 'delete_message_batch_or_ignore', 'release_message_batch'].map(
      (name): Operation => [
        name,
        'in flight',
        settling(rows(`trunkline.${name}(:queueName, :receiptHandles)`)),
      ],
    ),
    [
      'change_message_visibility_batch',
      'in flight',
      settling(
        rows(`trunkline.change_message_visibility_batch(
        :queueName, :receiptHandles, array_fill(0::bigint, array[cardinality(:receiptHandles::text[])])
      )`),
      ),
    ],
    ['cancel_messages', 'in flight', repair('cancel_messages', 'discarded')],
    ['discard_messages', 'visible', repair('discard_messages', 'discarded')],
    ['expedite_messages', 'retrying', repair('expedite_messages', 'expedited')],
    ['redrive_messages', 'dead', repair('redrive_messages', 'redriven', ':dead')],
    ['replay_messages', 'archived', repair('replay_messages', 'replayed')],
    ['erase_messages', 'visible', repair('erase_messages', 'erased')],
    ['erase_messages', 'dead', repair('erase_messages', 'erased')],
    ['erase_messages', 'archived', repair('erase_messages', 'erased')],
    [
      'message_status',
      'dead',
      rows('unnest(:messageIds::uuid[]) as id, trunkline.message_status(:queueName, id)'),
    ],
    ['queue_messages', 'visible', rows('trunkline.queue_messages where queue_name = :queueName')],
    [
      'archived_messages',
      'archived',
      rows('trunkline.archived_messages where queue_name = :queueName'),
    ],
  ),
  [
    'receive_message',
    'visible',
    // Without maintenance and its samples, each receive counts the messages in flight. So these must not pile up.
    async ({ pool, queueName }) => {
      const remove = (handles: string[]) =>
        pool.query('select trunkline.delete_message_batch($1, $2)', [queueName, handles]);
      return (await receiveAll(pool, queueName, remove)).length;
    },
  ],
  [
    'receive_message',
    'exhausted',
    emptying(async ({ pool, queueName }) => {
      await receiveAll(pool, queueName);
      await pool.query('call trunkline.run_maintenance()');
    }),
  ],
  ['erase_matching', 'JSON', erasing({ json: { customer: 42 } })],
  ['erase_matching', 'dead', erasing({ text: 'message' })],
  ['erase_matching', 'archived', erasing({ text: 'message' })],
  ['search_messages', 'JSON', search({ json: { customer: 42 } })],
  ['search_messages', 'visible', search({ text: 'message' })],
  ['search_messages, newest first', 'archived', search({ state: 'archived' }, true)],
  ['purge_queue', 'visible', emptying(rows('trunkline.purge_queue(:queueName)'))],
  [
    'delete_queue',
    'visible',
    removing(reapQueueTombstones, rows('trunkline.delete_queue(:queueName)')),
  ],
  [
    'expiry',
    'visible',
    removing((pool, limit) => expireMessages(pool, limit, new Date('2100-01-01'))),
  ],
  [
    'receive_message after expiry',
    'visible',
    removing(expireMessages, async ({ pool, queueName }) => {
      await pool.query(`update trunkline.messages set sent_at = '2000-01-01'`);
      return (await receiveAll(pool, queueName)).length;
    }),
  ],
  [
    'start_message_move_task',
    'dead',
    filling(async ({ pool, dead }) => {
      await pool.query('select trunkline.start_message_move_task($1)', [dead]);
      await runTasks(pool);
    }),
  ],
];

async function lengthOf(items: AsyncIterable<unknown>): Promise<number> {
  let length = 0;
  for await (const _ of items) {
    length += 1;
  }
  return length;
}

type Selection = `${'cancel' | 'discard' | 'expedite' | 'replay' | 'erase' | 'redrive'}Messages`;

const selecting = (method: Selection, state: State, outcome: string): Operation => [
  method,
  state,
  async ({ trunkline, queueName, dead, messageIds }) => {
    const request = { queueName: method === 'redriveMessages' ? dead : queueName, messageIds };
    const results: { outcome: string }[] = await trunkline[method](request);
    return results.filter((result) => result.outcome === outcome).length;
  },
];

const library: Operation[] = [
  ...atOnce(
    [
      'sendMessageBatch',
      'unsent',
      filling(({ trunkline, queueName, bodies }) =>
        trunkline.sendMessageBatch({
          queueName,
          entries: bodies.map((messageBody) => ({ messageBody })),
        }),
      ),
    ],
    [
      'publishBatch',
      'unsent',
      filling(({ trunkline, queueName, bodies }) =>
        trunkline.publishBatch({
          topicName: queueName,
          entries: bodies.map((message) => ({ message })),
        }),
      ),
    ],
    ...(['deleteMessageBatch', 'deleteMessageBatchOrIgnore', 'releaseMessageBatch'] as const).map(
      (method): Operation => [
        method,
        'in flight',
        settling(({ trunkline, queueName, receiptHandles }) =>
          trunkline[method]({ queueName, receiptHandles }),
        ),
      ],
    ),
    [
      'changeMessageVisibilityBatch',
      'in flight',
      settling(({ trunkline, queueName, receiptHandles }) =>
        trunkline.changeMessageVisibilityBatch({
          queueName,
          entries: receiptHandles.map((receiptHandle) => ({ receiptHandle, visibilityTimeout: 0 })),
        }),
      ),
    ],
    selecting('cancelMessages', 'visible', 'discarded'),
    selecting('discardMessages', 'retrying', 'discarded'),
    selecting('expediteMessages', 'retrying', 'expedited'),
    selecting('redriveMessages', 'dead', 'redriven'),
    selecting('replayMessages', 'archived', 'replayed'),
    selecting('eraseMessages', 'in flight', 'erased'),
  ),
  [
    'searchMessages',
    'visible',
    ({ trunkline, queueName }) => lengthOf(trunkline.searchMessages({ queueName })),
  ],
  [
    'searchMessages',
    'JSON',
    ({ trunkline, queueName }) =>
      lengthOf(trunkline.searchMessages({ queueName, filter: { json: { customer: 42 } } })),
  ],
  [
    'eraseMatching',
    'JSON',
    emptying(({ trunkline }) => trunkline.eraseMatching({ filter: { json: { customer: 42 } } })),
  ],
];

const jobs: Operation[] = [
  ...atOnce(
    ['job.sendBatch', 'unsent', async ({ job, bodies }) => (await job.sendBatch(bodies)).length],
    [
      'job.sendEach, with keys',
      'unsent',
      async ({ job, bodies }) =>
        (await job.sendEach(bodies.map((value) => ({ value, key: value })))).length,
    ],
    ['job_overview', 'dead', rows(`trunkline.job_overview where phase = 'dead_lettered'`)],
  ),
  ['job.list', 'visible', ({ job }) => lengthOf(job.list())],
  ['job.list', 'retrying', ({ job }) => lengthOf(job.list({ phase: 'retrying' }))],
  ['job.list', 'dead', ({ job }) => lengthOf(job.list({ phase: 'dead_lettered' }))],
  ['job.clear', 'visible', ({ job }) => job.clear({ phase: 'queued' })],
  ['job.clear', 'retrying', ({ job }) => job.clear({ phase: 'retrying' })],
  ['job.clear', 'dead', ({ job }) => job.clear({ phase: 'dead_lettered' })],
  ['job.cancel, by group', 'visible', emptying(({ job }) => job.cancel({ group: 'group' }))],
  ['job.erase, by group', 'visible', ({ job }) => job.erase({ group: 'group' })],
  ['job.erase, by group', 'dead', ({ job }) => job.erase({ group: 'group' })],
  ['job.erase, by group', 'archived', ({ job }) => job.erase({ group: 'group' })],
];

const command = ({ database }: Fixture, words: string[], input?: string) =>
  commandsFor(database, { allowsRemarks: true }).runJson(words, input);

const countLines = (text: string): number => text.split('\n').length - 1;

const repairing = (name: string, state: State, ...more: string[]): Operation => [
  ['trunkline', name, ...more].join(' '),
  state,
  async (fixture) => {
    const queue = name === 'redrive' ? fixture.dead : fixture.queueName;
    return (await command(fixture, [name, queue, '--search=message', '--yes', ...more])).done;
  },
];

const exporting: Operation = [
  'trunkline export',
  'long',
  async ({ database, queueName }) =>
    countLines((await commandsFor(database).run(['export', queueName])).output),
];

const commands: Operation[] = [
  [
    'trunkline import',
    'unsent',
    filling((fixture) => {
      const lines = fixture.bodies.map((MessageBody, index) =>
        JSON.stringify({ MessageBody, MessageGroupId: fixture.groups[index] }),
      );
      return command(fixture, ['import', fixture.queueName], lines.join('\n'));
    }),
  ],
  exporting,
  [
    'trunkline peek --by-reason',
    'dead',
    async (fixture) => (await command(fixture, ['peek', fixture.dead, '--by-reason']))[0].count,
  ],
  repairing('discard', 'visible'),
  repairing('expedite', 'retrying'),
  repairing('redrive', 'dead'),
  repairing('redrive', 'dead', '--keep-ids'),
  repairing('replay', 'archived'),
  repairing('erase', 'dead'),
  [
    'trunkline erase --body-json',
    'JSON',
    emptying((fixture) =>
      command(fixture, ['erase', fixture.queueName, '--body-json={"customer": 42}', '--yes']),
    ),
  ],
  [
    'trunkline purge',
    'visible',
    emptying((fixture) => command(fixture, ['purge', fixture.queueName, '--yes'])),
  ],
];

/** This one also stands for the batches of the SQS API. */
const copy: Operation = [
  'trunkline copy',
  'visible',
  emptying(async (fixture) => {
    // Maintenance would add work that depends on the time.
    const start = vi.spyOn(Maintenance.prototype, 'start').mockReturnValue();
    const server = await openServer(fixture.database.url).finally(() => start.mockRestore());
    const urlOf = (name: string) => `${server.url}/000000000000/${name}`;
    const ends = [`--from=${urlOf(fixture.queueName)}`, `--to=${urlOf(fixture.dead)}`];
    await command(fixture, ['copy', ...ends, '--move-messages']).finally(() => server.close());
  }),
  // Its batches hold ten messages, so this size already takes many steps.
  500,
];

/** Adds the path of the queue that holds the messages. The console reports its statistics when it closes. */
const route = (
  path: string,
  state: State,
  run: (call: (query?: string, body?: object) => ReturnType<Call>, f: Fixture) => Promise<number>,
): Operation => [
  `console ${path}`,
  state,
  async (fixture) => {
    const { url, close } = await startAdminPort(fixture.database);
    const queue = state === 'dead' ? fixture.dead : fixture.queueName;
    return await run(async (query = '', body = undefined) => {
      const answer = await callerOf(url)(`queues/${queue}/${path}${query}`, { body });
      expect(answer).toMatchObject({ status: 200 });
      return answer;
    }, fixture).finally(close);
  },
];

const repairRoute = (action: string, state: State): Operation =>
  route(`messages/${action}`, state, async (call) => {
    let [count, position] = [0, undefined];
    do {
      const { body } = await call('', { filter: { text: 'message' }, isDryRun: false, position });
      count += body.counts.done;
      position = body.next;
    } while (position !== null);
    return count;
  });

const selectionRoute = (action: 'delete' | 'move'): Operation =>
  route(`messages/${action}`, 'dead', async (call, { pool, queueName }) => {
    const ids = await column(pool, 'select id from trunkline.messages order by id');
    let count = 0;
    while (ids.length > 0) {
      const selection = { ids: ids.splice(0, 1_000), ...(action === 'move' && { to: queueName }) };
      count += (await call('', selection)).body.done;
    }
    return count;
  });

const routes: Operation[] = [
  route('messages?text=message&limit=100', 'visible', async (call) => {
    let [count, cursor] = [0, 'start'];
    while (cursor !== null) {
      const { body } = await call(`&cursor=${encodeURIComponent(cursor)}`);
      count += body.messages.length;
      cursor = body.cursor;
    }
    return count;
  }),
  ...['', '?text=message&errors=true'].map((query) =>
    route(`messages.ndjson${query}`, 'long', async (call) => countLines((await call()).body)),
  ),
  route('dead-letter-reasons', 'dead', async (call) => (await call()).body.reasons[0].count),
  repairRoute('discard', 'visible'),
  repairRoute('expedite', 'retrying'),
  repairRoute('redrive', 'dead'),
  repairRoute('replay', 'archived'),
  selectionRoute('delete'),
  selectionRoute('move'),
];

/** Gives all dead letters one key, as if it had failed again after each send. */
const withOneKey = ([name, state, run]: Operation): Operation => [
  `${name}, with one key`,
  state,
  async (fixture) => {
    await fixture.pool.query(
      `update trunkline.messages set message_key = 'one' where message_key is not null`,
    );
    return await run(fixture);
  },
];

const superseded: Operation = [
  'redrive_messages, superseded',
  'dead',
  async (fixture) => {
    await fixture.job.sendEach(fixture.bodies.map((value) => ({ value, key: value })));
    return await repair('redrive_messages', 'superseded', ':dead')(fixture);
  },
];

const renaming: Operation = [
  'trunkline redrive --to --keep-ids',
  'visible',
  async (fixture) => {
    const jobs = [fixture.trunkline.declareJob('renamed')];
    await applyQueues(fixture.database.url, { jobs }, { log() {} });
    const words = ['redrive', fixture.queueName, '--to=renamed', '--keep-ids'];
    return (await command(fixture, words)).done;
  },
];

/** The interfaces share their SQL, so only that is repeated for FIFO queues. */
export const operations: Record<Kind, Operation[]> = {
  standard: [...sql, ...library, ...commands, copy, ...routes],
  FIFO: sql,
  job: [
    ...jobs,
    ['erase_matching', 'visible', erasing({ text: 'message' })],
    exporting,
    ...sql
      .filter(([name]) => name.includes('move_task'))
      .flatMap((operation) => [operation, withOneKey(operation)]),
    withOneKey(selecting('redriveMessages', 'dead', 'redriven')),
    repairing('redrive', 'dead', '--keep-ids'),
    renaming,
    ...atOnce(
      selecting('redriveMessages', 'dead', 'redriven'),
      superseded,
      selecting('cancelMessages', 'in flight', 'discarded'),
      selecting('replayMessages', 'archived', 'replayed'),
    ),
  ],
};
