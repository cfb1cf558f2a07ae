import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runCli } from '../../support/command.ts';
import {
  runServerProcess,
  startServerProcess,
  useCompiledServer,
} from '../../support/compiled-server.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();
const compiled = useCompiledServer();

function fileOf(content: string): string {
  const path = join(compiled.command, '../../../queues.yaml');
  writeFileSync(path, content);
  return path;
}

it('a server creates the queues of its file at the start, and says what it changed', async () => {
  const TRUNKLINE_QUEUES_FILE = fileOf('queues:\n  declared: { tags: { a: b } }\n');
  const environment = { DATABASE_URL: database.url, TRUNKLINE_QUEUES_FILE };
  const server = await startServerProcess(compiled, environment);
  expect(server.output()).toContain('+ declared\n    tag a: b\n');
  const answer = await fetch(`${server.url}/?Action=GetQueueUrl&QueueName=declared`);
  expect(answer.status).toBe(200);
  await server.kill('SIGTERM');
  expect(await runCli(['apply', TRUNKLINE_QUEUES_FILE], environment)).toMatchObject({
    output: 'The queues are as the file says.\n',
    exitCode: 0,
  });
});

it('a server does not start with a wrong file, and names the line', async () => {
  const TRUNKLINE_QUEUES_FILE = fileOf('queues:\n  declared:\n    tag: {}\n');
  const environment = { DATABASE_URL: database.url, TRUNKLINE_QUEUES_FILE };
  const { output, exitCode } = await runServerProcess(compiled, environment);
  expect(output).toContain(
    'queues.yaml:3: Only attributes, tags, archiveRetentionSeconds and limits can be used here.',
  );
  expect(exitCode).toBe(1);
});

it('a server keeps a limit that an operator lowered, and apply restores it', async () => {
  const TRUNKLINE_QUEUES_FILE = fileOf(
    '{ "queues": { "sms": { "limits": { "maxInFlight": 8.0 } } } }',
  );
  const environment = { DATABASE_URL: database.url, TRUNKLINE_QUEUES_FILE };
  await runCli(['apply', TRUNKLINE_QUEUES_FILE], environment);
  await runCli(['limits', 'sms', '--max-in-flight', '1'], environment);
  const server = await startServerProcess(compiled, environment);
  expect(server.output()).toContain('sms: maxInFlight was set to 1 outside the file, and stays');
  await server.kill('SIGTERM');
  expect(await runCli(['apply', TRUNKLINE_QUEUES_FILE], environment)).toEqual({
    output: '~ sms\n    maxInFlight: 1 → 8\n',
    errors: expect.stringContaining("The file's value, 8, overrides that."),
    exitCode: 0,
  });
});
