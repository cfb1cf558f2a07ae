import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { createEntangledQueue, strandDeadLetters } from '../admin/losses.ts';
import { commandsFor } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const { run, runText } = commandsFor(database);

beforeAll(() => createEntangledQueue(database.pool, 'orders'));

it.each([
  [
    'delete orders',
    [
      '2 messages will be deleted, including 1 scheduled.',
      '3 archived messages will be deleted.',
      '1 queue will be left without a dead-letter queue: orders-source.',
      '1 subscription to a topic will fail to deliver: orders-news.',
      '1 schedule will fail to send: orders-nightly.',
    ],
  ],
  ['purge orders', ['2 messages will be deleted, including 1 scheduled.']],
  ['archive orders --retention 1d', ['1 archived message older than 1d will be deleted.']],
  ['archive orders --retention off', ['3 archived messages will be deleted.']],
  [
    'topics delete orders-news',
    ['1 subscription will be deleted: orders.', '1 schedule will fail to send: orders-weekly.'],
  ],
])('`%s` names what would be lost', async (command, losses) => {
  const text = await runText(command.split(' '), { exitCode: 1 });
  expect(text.trim().split('\n')).toEqual([...losses, expect.stringContaining('add --yes')]);
});

it('`apply` asks only if messages would be lost now', async () => {
  await createEntangledQueue(database.pool, 'mail');
  const directory = mkdtempSync(join(tmpdir(), 'trunkline-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const declare = (days: number, archiveDays: number): string => {
    const file = join(directory, 'queues.json');
    const mail = {
      attributes: { MessageRetentionPeriod: days * 86_400 },
      archiveRetentionSeconds: archiveDays * 86_400,
    };
    writeFileSync(file, JSON.stringify({ queues: { mail } }));
    return file;
  };
  expect(await runText(['apply', declare(10, 3)])).toContain('1209600 → 864000');

  const file = declare(7, 0);
  const losses =
    'mail: 1 message older than 7d will be deleted.\nmail: 3 archived messages will be deleted.\n';
  expect(await runText(['apply', file], { exitCode: 1 })).toContain(losses);
  expect(await runText(['apply', file, '--dry-run'])).toContain(losses);
  expect(await runText(['apply', file, '--yes'])).toContain('864000 → 604800');
  expect(await runText(['apply', file])).toContain('as the file says');
});

it('names the dead letters and redrives of a queue, at both ends', async () => {
  await strandDeadLetters(database.pool, 'bills', 54);
  expect((await run(['delete', 'bills'])).errors.split('\n').slice(1, 3)).toEqual([
    '54 dead letters can no longer be retried, and will stay in 1 queue: bills-failed.',
    '1 running redrive to this queue will fail: bills-failed.',
  ]);
  expect((await run(['purge', 'bills-failed'])).errors.split('\n').slice(0, 3)).toEqual([
    '54 messages will be deleted.',
    '54 dead letters will be among them, from 1 queue: bills.',
    'The running redrive from this queue will end.',
  ]);
});

it.each(['purge', 'delete'])('`%s` asks again if more has arrived, but only once', async (name) => {
  await database.pool.query('select trunkline.create_queue($1)', [name]);
  const askedUntil = async (...answers: string[]) => {
    const questions: string[] = [];
    const { exitCode } = await run([name, name], async (question) => {
      await database.pool.query(`select trunkline.send_message($1, 'new')`, [name]);
      return answers[questions.push(question) - 1] ?? 'n';
    });
    return [exitCode, ...questions.map((question) => /\d+ messages?/.exec(question)?.[0])];
  };
  expect(await askedUntil('y', 'n')).toEqual([1, '0 messages', '1 message']);
  expect(await askedUntil('y', 'y')).toEqual([0, '2 messages', '3 messages']);
});

it('asks once if nothing has changed', async () => {
  await createEntangledQueue(database.pool, 'calm');
  const { errors, exitCode } = await run(
    ['archive', 'calm', '--retention', 'off'],
    async () => 'y',
  );
  expect([exitCode, errors.match(/y\/N/g)?.length]).toEqual([0, 1]);
});

it('`queues` says that a dead-letter queue is missing', async () => {
  await createEntangledQueue(database.pool, 'gone');
  expect(await runText(['queues'])).not.toContain('does not exist');
  await runText(['delete', 'gone', '--yes']);
  expect(await runText(['queues'])).toContain(
    'gone-source: its dead-letter queue gone does not exist',
  );
});
