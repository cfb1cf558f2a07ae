import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const { pool, url } = useDatabase();

/** An underscore stands for a space within an argument. */
function run(line: string, exitCode = 0): Promise<string> {
  const words = `schedules ${line}`.split(' ').map((word) => word.replaceAll('_', ' '));
  return commandsFor({ url }).runText(words, { input: 'piped', exitCode });
}

it('creates, lists, pauses, resumes, sends and deletes schedules', async () => {
  await pool.query(`select trunkline.create_queue('jobs')`);
  await run('create nightly report --queue jobs --cron 0_3_*_*_* --time-zone Asia/Tokyo');
  await run('create once --queue jobs --send-at 2130-01-31T09:00+01');
  expect(await run('create x y --queue jobs --send-at 2130-02-30T09:00Z', 1)).toContain('a zone');
  await run('pause nightly');
  expect(await run('list')).toMatch(
    /nightly +jobs +0 3 \* \* \* Asia\/Tokyo .* paused\nonce .* 2130-01-31T08:00:00.000Z +active/,
  );
  expect(await run('resume nightly')).toContain('T18:00:00.000Z');
  await run('send-now once');
  const { rows } = await pool.query(`select body from trunkline.receive_message('jobs')`);
  expect(rows).toEqual([{ body: 'piped' }]);
  await run('delete nightly');
  expect(await run('delete once', 1)).toContain('no schedule named once');
});

it('changes one field, and prints what a replacement changed', async () => {
  await pool.query(`select trunkline.create_queue('reports')`);
  await run(
    'create daily x --queue reports --cron 0_3_*_*_* --time-zone Asia/Tokyo --missed-runs skip --attribute a=1 --group g',
  );
  expect(await run('update daily --cron 0_4_*_*_*')).toMatch(
    /^Updated .*T19:00:00.000Z\n {4}cron: 0 3 \* \* \* → 0 4 \* \* \*\n(?! )/,
  );
  const { output } = await commandsFor({ url }).run([
    ...'schedules update daily --json --owner trunkline_messages --group'.split(' '),
    '',
  ]);
  expect(JSON.parse(output).changes).toEqual([
    { name: 'messageGroupId', before: 'g', after: '' },
    { name: 'owner', before: expect.any(String), after: 'trunkline_messages' },
  ]);
  expect(await run('create daily --cron 0_5_*_*_*', 1)).toContain('trunkline schedules update');
  expect(await run('update daily')).toContain('Nothing changed.');
  expect(await run('create daily x --queue reports --cron 0_4_*_*_*')).toMatch(
    /timeZone: Asia\/Tokyo → UTC\n +missedRuns: skip → once\n +owner: .*\n +attribute a: 1 → \(none\)/,
  );
  await run('update daily --attribute b=2');
  expect(await run('update daily --priority 1')).toMatch(
    /Z\n +attribute Trunkline.Priority .*1\n(?! )/,
  );
  await run('update daily --priority 0');
  expect(await run('update daily y --clear-attributes')).toMatch(
    /x → y\n +attribute b: 2 → \(none/,
  );
  expect(await run('update missing --cron 0_4_*_*_*', 1)).toContain('no schedule named missing');
});

it('lists overdue schedules and skipped runs', async () => {
  await pool.query(
    `select trunkline.create_queue('late');
    select trunkline.create_schedule('late', 'late', message_body => 'x', send_at => now() - interval '8 minutes');
    update trunkline.schedules set skipped_runs = 3, last_skipped_at = '2020-01-01Z' where name = 'late'`,
  );
  expect(await run('list late')).toContain('active, overdue, 3 skipped, the last at 2020-01-01');
});

it("passes on the database's warnings", async () => {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const path = join(directory, 'queues.yaml');
  await writeFile(
    path,
    'queues: { warned: {} }\nschedules:\n  odd: { queueName: warned, cron: "0 0 */2 * MON", messageBody: x }',
  );
  const { run: runWords } = commandsFor({ url });
  const overdue = 'Maintenance is overdue: it has never run.';
  const { errors } = await runWords(['apply', path]);
  expect(errors).toContain(overdue);
  expect(errors).toMatch(/queues.yaml:3: odd: .*0 0 \*\/2 \* MON/);
  for (const command of ['update', 'create']) {
    const words = [
      'schedules',
      command,
      'odd',
      'y',
      '--queue',
      'warned',
      '--cron',
      '0 0 */3 * MON',
    ];
    expect((await runWords(words)).errors).toMatch(/0 0 \*\/3 \* MON.*\nMaintenance is overdue/);
  }
});
