import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { DatabaseError, Pool } from 'pg';
import { expect, it, onTestFinished, vi } from 'vitest';
import { checkDiskSpace } from '../../../src/admin/doctor/storage.ts';
import { runCli } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';

// Filling a real disk takes the privilege to mount one, so these tests replay PostgreSQL's errors.

const database = useDatabase({ isMigrated: false });

/** Returns the URL of a server that ends every login with this error. */
async function refuseLogins(code: string, message: string): Promise<string> {
  const fields = Buffer.from(`SFATAL\0C${code}\0M${message}\0\0`);
  const header = Buffer.from('E\0\0\0\0');
  header.writeInt32BE(fields.length + 4, 1);
  const server = createServer((socket) => {
    socket.on('error', () => {}).once('data', () => socket.end(Buffer.concat([header, fields])));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `postgresql://app@127.0.0.1:${(server.address() as AddressInfo).port}/app?sslmode=disable`;
}

it.each([
  ['53100', 'could not write init file: No space left on device', 'has no disk space left'],
  ['57P03', 'the database system is in recovery mode', 'does not accept connections'],
])('explains a login that fails with %s', async (code, message, explanation) => {
  const DATABASE_URL = await refuseLogins(code, message);
  const { output, exitCode } = await runCli(['doctor'], { DATABASE_URL });
  expect(exitCode).toBe(1);
  expect(output).toContain(message);
  expect(output).toContain(explanation);
  expect(output).not.toContain('Check that PostgreSQL is running');
});

function openPool(options = ''): Pool {
  const pool = new Pool({ connectionString: database.url, max: 1, options });
  onTestFinished(() => pool.end());
  return pool;
}

it('probes the disk with a temporary file, and accepts a limit that forbids one', async () => {
  const pool = openPool('-c temp_file_limit=0');
  const query = vi.spyOn(pool, 'query');
  expect(await checkDiskSpace({ pool })).toEqual([]);
  expect(query.mock.settledResults).toMatchObject([{ value: { code: '53400' } }]);
});

it("leaves the session's settings as they were", async () => {
  const pool = openPool('-c work_mem=7MB');
  expect(await checkDiskSpace({ pool })).toEqual([]);
  expect((await pool.query('show work_mem')).rows).toEqual([{ work_mem: '7MB' }]);
});

it('reports a full disk when logins still work', async () => {
  const pool = openPool();
  const error = new DatabaseError('could not write to file: No space left on device', 0, 'error');
  vi.spyOn(pool, 'query').mockRejectedValue(Object.assign(error, { code: '53100' }));
  expect(await checkDiskSpace({ pool })).toMatchObject([
    { level: 'problem', about: 'disk', text: expect.stringContaining('Receives need free space') },
  ]);
});
