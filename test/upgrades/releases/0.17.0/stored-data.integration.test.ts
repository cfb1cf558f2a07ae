import { beforeAll, expect, it } from 'vitest';
import { Trunkline } from '../../../../src/client/index.ts';
import { migrate } from '../../../../src/migrator/migrate.ts';
import { useDatabase } from '../../../support/database.ts';
import { readShifted, restoreDump } from '../../fixtures.ts';
import { type Fixture, fixtureFile } from './fixture.ts';

// record.ts shows what 0.17.0 wrote into the database, here a minute ago, so the short deliveries have timed out.

const { url, pool } = useDatabase({ isMigrated: false });
const { dump, superseded } = readShifted<Fixture>(fixtureFile, 60_000);
const trunkline = new Trunkline(pool);

beforeAll(async () => {
  await restoreDump(url, dump);
  await migrate(url);
});

async function receive(queueName: string) {
  const { rows } = await pool.query(
    `select receive_count, report::json
    from trunkline._receive_messages_for_consumer($1, '{}', 1, 1, 30, 'single', false)`,
    [queueName],
  );
  return { receiveCount: rows[0].receive_count, ...rows.at(-1).report };
}

it('counts the interruptions of a job', async () => {
  expect(await receive('interrupted')).toMatchObject({ receiveCount: 3, interruptions: 2 });
});

it('refunds a single attempt that never started', async () => {
  expect(await receive('unstarted')).toMatchObject({ receiveCount: 1 });
});

it('repeats an interrupted last attempt, unless it ran alone', async () => {
  expect(await receive('repeated')).toMatchObject({ receiveCount: 2 });
  expect(await receive('guilty')).toMatchObject({ receiveCount: null, hasDeadLettered: true });
});

it.each(['archived', 'running'] as const)(
  'lets a wait follow the heir of a job that is %s',
  async (queueName) => {
    const { id, heirId, receiptHandle } = superseded[queueName];
    if (queueName === 'running') {
      await trunkline.failMessage({
        queueName,
        receiptHandle,
        error: 'declined',
        retryInSeconds: 0,
      });
    }
    const [heir] = await trunkline.receiveMessages({ queueName, maxNumberOfMessages: 2 });
    expect(heir?.messageId).toBe(heirId);
    await trunkline.deleteMessage({ queueName, receiptHandle: String(heir?.receiptHandle) });
    await expect(trunkline.declareJob(queueName).wait(id)).resolves.toBeUndefined();
  },
);
