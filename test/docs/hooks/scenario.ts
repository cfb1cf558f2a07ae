import { resolve } from 'node:path';
import { expect } from 'vitest';
import type { TestDatabase } from '../../support/database.ts';
import { awsEnvironment, startProgram } from '../../support/programs.ts';
import type { TestServer } from '../../support/server.ts';

export const hooks = resolve(import.meta.dirname, '../../../examples/hooks');

/**
 * Runs a program of this folder on a new queue. Each program takes the same steps with its hook and its SDK:
 *
 * 1. It sends a message and a batch in a transaction that rolls back.
 * 2. It catches the SDK's error for a missing queue, sends both again in the same transaction, and commits.
 * 3. It sends both outside a transaction.
 * 4. It prints the errors of a send in a read-only transaction, and of one that lacks the JSON protocol's header.
 */
export async function expectTransactionalSends(
  { pool, url }: TestDatabase,
  server: TestServer,
  queueName: string,
  [command = '', ...arguments_]: string[],
  { cwd = import.meta.dirname, moreBodies = [] }: { cwd?: string; moreBodies?: string[] } = {},
): Promise<void> {
  await pool.query('select trunkline.create_queue($1)', [queueName]);
  const { hostname, port, pathname, username, password } = new URL(url);
  const { ended, output } = startProgram(command, arguments_, {
    cwd,
    environment: {
      ...awsEnvironment(server.url),
      AWS_REGION: 'us-east-1',
      QUEUE_URL: `${server.url}/000000000000/${queueName}`,
      PGHOST: hostname,
      PGPORT: port || '5432',
      PGDATABASE: pathname.slice(1),
      PGUSER: decodeURIComponent(username),
      PGPASSWORD: decodeURIComponent(password),
      PYTHONPATH: hooks,
      PYTHONDONTWRITEBYTECODE: '1',
    },
  });
  expect(await ended, output()).toBe(0);
  const { rows } = await pool.query('select body from trunkline.receive_message($1, 100)', [
    queueName,
  ]);
  expect(rows.map(({ body }) => body).sort()).toEqual(
    [
      'committed ✓',
      'committed ✓ in a batch',
      'outside',
      'outside in a batch',
      ...moreBodies,
    ].sort(),
  );
  expect(output()).toMatch(/no such queue.*read-only transaction.*needs the JSON protocol/s);
  // The JavaScript SDK logs a hook's use of anything that it is going to remove.
  expect(output()).not.toMatch(/@aws-sdk\S+ - WARN/);
}
