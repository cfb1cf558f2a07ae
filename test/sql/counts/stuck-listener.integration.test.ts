import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../../src/postgres/migrate/migrate.ts';
import { startEmbeddedPostgres } from '../../../src/server/embedded/index.ts';

// The notification queue belongs to the whole server, so this test has one of its own.
it("sends while a listener has let PostgreSQL's notification queue fill up", async () => {
  const dataDirectory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  const settings = { fsync: 'off', max_notify_queue_pages: '64' };
  const postgres = await startEmbeddedPostgres({ dataDirectory, log: () => {}, settings });
  const [listener, sender] = [new Client(postgres), new Client(postgres)] as const;
  onTestFinished(async () => {
    await Promise.all([listener.end(), sender.end()]);
    await postgres.stop();
    await rm(dataDirectory, { recursive: true, force: true });
  });
  await Promise.all([listener.connect(), sender.connect(), migrate(postgres.connectionString)]);
  await sender.query(`select trunkline.create_queue('orders')`);
  await listener.query('listen trunkline');
  // A session reads no notification while it is in a transaction.
  await listener.query(
    `begin; select pg_advisory_lock_shared(hashtext('trunkline'), hashtext('watchers asleep'))`,
  );

  async function fillQueue() {
    for (;;) {
      await sender.query(`select pg_notify('own', repeat('x', 7000))`);
    }
  }
  await expect(fillQueue()).rejects.toThrow('too many notifications');
  const sent = await sender.query(`select trunkline.send_message('orders', 'body')`);
  expect(sent.rowCount).toBe(1);
});
