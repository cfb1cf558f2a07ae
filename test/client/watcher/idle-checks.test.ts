import { randomUUID } from 'node:crypto';
import { Kysely, PostgresDialect } from 'kysely';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { CommitWatcher } from '../../../src/core/watcher/commit-watcher.ts';
import { useDatabase } from '../../support/database.ts';
import { holdTimers, until } from '../../support/server-events.ts';
import { openSessionAs } from '../../support/sessions.ts';

const database = useDatabase();
const { pool } = database;
const sender = new Trunkline(pool);

beforeEach(() => {
  vi.spyOn(CommitWatcher.prototype, 'watch').mockReturnValue();
  return () => vi.restoreAllMocks();
});

async function createQueue(suffix = ''): Promise<string> {
  const name = randomUUID() + suffix;
  await pool.query('select trunkline.create_queue($1, $2)', [
    name,
    suffix ? { FifoQueue: true, ContentBasedDeduplication: true } : {},
  ]);
  return name;
}

const send = (queueName: string) =>
  sender.sendMessage({ queueName, messageBody: 'hello', messageGroupId: 'group' });

/** Polls never reach their deadline, so that the last receive cannot hide a missed check. */
function pollAll(names: string[]) {
  const statements: string[] = [];
  const db = new Kysely<object>({
    dialect: new PostgresDialect({ pool }),
    log: ({ query }) => void statements.push(query.sql),
  });
  holdTimers(20_000);
  vi.spyOn(performance, 'now').mockReturnValue(1);
  const trunkline = new Trunkline(db, { maximumPauseMs: 20 });
  return {
    count: (name: string) => statements.filter((text) => text.includes(name)).length,
    results: Promise.all(
      names.map((queueName) =>
        trunkline.receiveMessages({ queueName, waitTimeSeconds: 20 }).then(
          (messages) => messages.length,
          (error) => error.code,
        ),
      ),
    ),
  };
}

it('receives again only when a queue has a message or is gone', async () => {
  const [standard, fifo, deleted] = await Promise.all([
    createQueue(),
    createQueue('.fifo'),
    createQueue(),
  ]);
  const { count, results } = pollAll([standard, fifo, deleted]);
  await until(() => count('_check_idle_queues') >= 3 && count('receive_message') >= 3);
  expect(count('receive_message')).toBe(3);
  await Promise.all([send(standard), send(fifo), sender.deleteQueue({ queueName: deleted })]);
  expect(await results).toEqual([1, 1, 'QueueDoesNotExist']);
});

it('falls back to receives after a failed check', async () => {
  await pool.query('alter function trunkline._check_idle_queues rename to _hidden');
  onTestFinished(async () => {
    await pool.query('alter function trunkline._hidden rename to _check_idle_queues');
  });
  const names = [await createQueue(), await createQueue()];
  const { count, results } = pollAll(names);
  await until(() => count('receive_message') >= 12);
  await Promise.all(names.map(send));
  expect(await results).toEqual([1, 1]);
  expect(count('_check_idle_queues')).toBeLessThanOrEqual(names.length);
});

it('reveals only queues that the role may receive from', async () => {
  const names = [await createQueue(), await createQueue()];
  const role = `idle_${randomUUID().slice(0, 8)}`;
  await pool.query(`create role ${role}`);
  onTestFinished(async () => {
    await pool.query(`drop owned by ${role}; drop role ${role}`);
  });
  await pool.query(`select trunkline.grant_queues($1, $2, '{receive}')`, [role, names[0]]);
  const session = await openSessionAs(database, role);
  const { rows } = await session.query(
    'select queue_name as name from trunkline._check_idle_queues($1, false)',
    [JSON.stringify(names)],
  );
  expect(rows).toEqual([{ name: names[0] }]);
});
