import { expect, it, onTestFinished } from 'vitest';
import { WaitingPolls } from '../../../src/engine/polling/waiting-polls.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { checkDueMessages } from '../../../src/postgres/stores/due-messages.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import { receive, send } from '../../support/standard-calls.ts';

const database = useDatabase();
const { pool } = database;

it('asks about a part of many queues at a time, and finds a commit in any of them without a watcher', async () => {
  const { rows } = await pool.query<{ id: string; version: string }>(
    `insert into trunkline.queues (account_id, name)
    select '000000000000', 'queue-' || number from generate_series(1, 2000) as number
    returning id, xmin as version`,
  );
  const statements = new StatementRunner(pool);
  const asked: (readonly string[])[] = [];
  const errors: unknown[] = [];
  const polls = new WaitingPolls({
    checkDueMessages(check) {
      asked.push(check.queues.map(({ id }) => id));
      return checkDueMessages(statements, check);
    },
    onError: (error) => errors.push(error),
    intervalMs: 50,
  });
  const deadlineMs = performance.now() + 60_000;
  const answers = new Map<string, Promise<{ body: string }[]>>();
  for (const { id, version } of rows) {
    const poll = polls.join({ id, version });
    // Nothing is there at first, so only those that were woken ask the database.
    let isFirst = true;
    const attempt = async () => {
      const found = isFirst ? [] : await receive(pool, id);
      isFirst = false;
      return found;
    };
    answers.set(
      id,
      poll.until(attempt, deadlineMs, new AbortController().signal).finally(() => poll.leave()),
    );
  }
  onTestFinished(async () => {
    polls.close();
    await Promise.all(answers.values());
  });

  const waitForChecks = (count: number) => expect.poll(() => asked.length).toBeGreaterThan(count);
  await waitForChecks(8);
  expect(Math.max(...asked.map((ids) => ids.length))).toBeLessThanOrEqual(1_000);
  expect(new Set(asked.flat()).size).toBe(2_000);

  const program = await openSession(database);
  for (const index of [1_999, 3, 1_000]) {
    const queueId = rows[index]?.id ?? '';
    await program.query('begin');
    await send(program, queueId, ['hello']);
    await program.query('commit');
    const checksBefore = asked.length;
    expect(await answers.get(queueId)).toMatchObject([{ body: 'hello' }]);
    // A full rotation, and one check at either end.
    expect(asked.length - checksBefore).toBeLessThanOrEqual(6);
  }
  expect(errors).toEqual([]);
});
