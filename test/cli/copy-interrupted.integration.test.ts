import { expect, it, vi } from 'vitest';
import { Trunkline } from '../../src/client/index.ts';
import { useCompiledServer } from '../support/compiled-server.ts';
import { type TestDatabase, useDatabase } from '../support/database.ts';
import { startProgram } from '../support/programs.ts';
import { useServer } from '../support/server.ts';

/** `trunkline copy`, from one server to another of another account and region. */

const oldDatabase = useDatabase();
const newDatabase = useDatabase();
const oldServer = useServer(oldDatabase, { accountId: '111111111111', region: 'eu-west-1' });
const newServer = useServer(newDatabase, { accountId: '222222222222', region: 'eu-north-1' });
const compiled = useCompiledServer();

/** Each test starts several processes. */
vi.setConfig({ testTimeout: 120_000 });

const credentials = {
  AWS_ACCESS_KEY_ID: 'any',
  AWS_SECRET_ACCESS_KEY: 'any',
  AWS_EC2_METADATA_DISABLED: 'true',
};

async function bodiesIn({ pool }: TestDatabase): Promise<string[]> {
  const { rows } = await pool.query<{ body: string }>('select body from trunkline.messages');
  return rows.map(({ body }) => body);
}

it('loses no message when it is ended at any moment', async () => {
  const old = new Trunkline(oldDatabase.pool);
  await old.createQueue({ queueName: 'many' });
  await new Trunkline(newDatabase.pool).createQueue({ queueName: 'many' });
  const bodies = Array.from({ length: 5_000 }, (_, number) => `many ${number}`).sort();
  const entries = bodies.map((messageBody) => ({ messageBody }));
  await old.sendMessageBatch({ queueName: 'many', entries });

  const countMoved = async () => {
    const { rows } = await newDatabase.pool.query('select count(*) from trunkline.messages');
    return Number(rows[0]?.count);
  };
  const endAfterSome = async (signal: NodeJS.Signals) => {
    const before = await countMoved();
    const words = [
      compiled.command,
      'copy',
      `--from=${oldServer.url}`,
      `--to=${newServer.url}`,
      '--move-messages',
    ];
    const { child, ended } = startProgram(process.execPath, words, { environment: credentials });
    // Many batches are under way then.
    await expect.poll(countMoved, { timeout: 60_000, interval: 20 }).toBeGreaterThan(before + 200);
    child.kill(signal);
    await ended;
    const all = [...(await bodiesIn(oldDatabase)), ...(await bodiesIn(newDatabase))];
    return all.filter((body) => body.startsWith('many')).sort();
  };
  // It finishes what it has begun, so no message is in both.
  expect(await endAfterSome('SIGTERM')).toEqual(bodies);
  expect([...new Set(await endAfterSome('SIGKILL'))]).toEqual(bodies);
  expect(await countMoved()).toBeLessThan(bodies.length);
});
