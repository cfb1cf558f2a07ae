import { expect, it } from 'vitest';
import { failMessages } from '../admin/losses.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { createQueue, letTimePass, receive, send } from '../support/sql-api-calls.ts';

const database = useDatabase();
const { pool } = database;
const { run } = commandsFor(database);

async function fill(queue: string, count: number): Promise<void> {
  await pool.query(`select trunkline.send($1, 'm' || n) from generate_series(1, $2) as n`, [
    queue,
    count,
  ]);
}

async function bodiesIn(queue: string): Promise<string[]> {
  const text = 'select body from trunkline.queue_messages where queue_name = $1 order by body';
  return (await pool.query(text, [queue])).rows.map(({ body }) => body);
}

/** Agrees to the command's question, but only after a change. */
function agreeAfter(words: string[], change: () => Promise<unknown>) {
  return run(words, () => change().then(() => 'y'));
}

it.each([
  ['discard', '3 messages discarded.', 47],
  ['expedite', '3 messages expedited.', 50],
  ['erase', '3 messages erased.', 47],
  ['redrive', '3 messages redriven.', 47],
])('`%s` keeps to what it counted, and says what it has left', async (command, done, kept) => {
  const queue = await createQueue(pool);
  const to = command === 'redrive' ? ['--to', await createQueue(pool)] : [];
  await fill(queue, 50);
  await failMessages(pool, queue, 3);
  const { output, exitCode } = await agreeAfter(
    [command, queue, '--state', 'retrying', ...to],
    () => failMessages(pool, queue, 40),
  );
  expect(output).toContain(`${done} Left 40 messages`);
  expect(exitCode).toBe(command === 'erase' ? 1 : 0);
  expect(await bodiesIn(queue)).toHaveLength(kept);
});

it('leaves the messages that were in flight at the count, though they come first', async () => {
  const queue = await createQueue(pool);
  await fill(queue, 5);
  await receive(pool, queue, { max_number_of_messages: 3, visibility_timeout: 600 });
  const { output } = await agreeAfter(['discard', queue, '--search', 'm'], () =>
    letTimePass(pool, queue, '1 hour'),
  );
  expect(output).toContain('2 messages discarded. Left 3 messages');
  expect(await bodiesIn(queue)).toEqual(['m1', 'm2', 'm3']);
});

it('keeps to a count of several steps', async () => {
  const queue = await createQueue(pool);
  await fill(queue, 5_100);
  await receive(pool, queue, { max_number_of_messages: 10, visibility_timeout: 600 });
  const { output } = await agreeAfter(['discard', queue, '--search', 'm'], async () => {
    await letTimePass(pool, queue, '1 hour');
    await fill(queue, 5);
  });
  expect(output).toContain('5,090 messages discarded. Left 15 messages');
});

it('lets no confirmed message overtake one of its FIFO group that it leaves', async () => {
  const fifo = { FifoQueue: true, ContentBasedDeduplication: true };
  const [queue, to] = [await createQueue(pool, fifo), await createQueue(pool, fifo)];
  for (const body of ['a1 x', 'a2', 'a3 x', 'b1 x']) {
    await send(pool, queue, body, { message_group_id: body.charAt(0) });
  }
  const { output } = await agreeAfter(['redrive', queue, '--search', 'x', '--to', to], () =>
    pool.query(`update trunkline.messages set body = 'a2 x' where body = 'a2'`),
  );
  expect(output).toMatch(/^2 messages redriven. Skipped: 1 behind .* Left 1 message /);
  expect(await bodiesIn(to)).toEqual(['a1 x', 'b1 x']);
});

it('replays only the entries that it counted', async () => {
  const queue = await createQueue(pool);
  await pool.query('select trunkline.set_archive_retention($1, 3600)', [queue]);
  await fill(queue, 3);
  await run(['discard', queue, '--search', 'm3', '--yes']);
  const { output } = await agreeAfter(['replay', queue, '--state', 'archived'], () =>
    run(['discard', queue, '--search', 'm', '--yes']),
  );
  expect(output).toContain('1 message replayed. Left 2 messages');
  expect(await bodiesIn(queue)).toEqual(['m3']);
});

it.each([
  ['been received', `received_at = now(), visible_at = now() + interval '1 hour'`],
  ['become due', 'visible_at = now()'],
])('leaves only the new match of a range, if that has %s since', async (_, change) => {
  const queue = await createQueue(pool);
  await fill(queue, 600);
  const update = (columns: string) =>
    pool.query(
      `update trunkline.messages set ${columns}
      where queue_id = (select id from trunkline.queues where name = $1) and body in ('m2', 'other')`,
      [queue],
    );
  await update(`body = 'other'`);
  const { output } = await agreeAfter(['discard', queue, '--search', 'm'], () =>
    update(`body = 'm2', ${change}`),
  );
  expect(output).toContain('599 messages discarded. Left 1 message ');
  expect(await bodiesIn(queue)).toEqual(['m2']);
});

it('replays all of a large count, but no entry that has been archived among them since', async () => {
  const queue = await createQueue(pool);
  await pool.query('select trunkline.set_archive_retention($1, 3600)', [queue]);
  await fill(queue, 1);
  await send(pool, queue, 'late');
  await fill(queue, 599);
  await run(['discard', queue, '--search', 'm', '--yes']);
  const { output } = await agreeAfter(['replay', queue, '--state', 'archived'], () =>
    run(['discard', queue, '--search', 'late', '--yes']),
  );
  expect(output).toContain('600 messages replayed. Left 1 message ');
  expect(await bodiesIn(queue)).not.toContain('late');
});

it('erases no new match in place of one that has vanished', async () => {
  const queue = await createQueue(pool);
  await fill(queue, 2);
  const { output } = await agreeAfter(
    ['erase', queue, '--search', 'm', '--match', 'parts'],
    async () => {
      await run(['discard', queue, '--search', 'm1', '--yes']);
      await send(pool, queue, 'm3');
    },
  );
  expect(output).toContain('Left 1 message ');
  expect(await bodiesIn(queue)).toEqual(['m3']);
});
