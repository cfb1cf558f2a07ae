import { beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { DatabaseSource, Trunkline } from '../../../src/client/index.ts';
import { type RunningConsumer, startConsumer } from '../../support/consuming.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();
const trunkline = new Trunkline(database.pool);
const queueName = 'work';

beforeAll(async () => {
  await trunkline.createQueue({ queueName });
});

async function consumeOne(options: { maintenance?: boolean } = {}): Promise<RunningConsumer> {
  await trunkline.sendMessage({ queueName, messageBody: 'message' });
  const running = startConsumer({
    source: new DatabaseSource(trunkline, queueName),
    handler: async () => {},
    ...options,
  });
  await running.saw('deleted message');
  return running;
}

it('removes expired messages from every queue when no server runs', async () => {
  await trunkline.createQueue({ queueName: 'other' });
  await trunkline.sendMessage({ queueName: 'other', messageBody: 'expired' });
  await database.pool.query(
    `update trunkline.messages set sent_at = now() - interval '11 years', visible_at = now() - interval '11 years'`,
  );
  const { errors } = await consumeOne();
  await expect
    .poll(async () => (await database.pool.query('select from trunkline.messages')).rowCount)
    .toBe(0);
  expect(errors).toEqual([]);
});

it('runs no maintenance when it is turned off', async () => {
  const runMaintenance = vi.spyOn(trunkline, 'runMaintenance');
  onTestFinished(() => runMaintenance.mockRestore());
  await consumeOne({ maintenance: false });
  expect(runMaintenance).not.toHaveBeenCalled();
});

it('leaves maintenance to one consumer of a pool, until that one stops', async () => {
  const first = await consumeOne();
  await trunkline.createQueue({ queueName: 'second' });
  await trunkline.sendMessage({ queueName: 'second', messageBody: 'message' });
  const source = new DatabaseSource(trunkline, 'second');
  const maintain = vi.spyOn(source, 'maintain');
  await startConsumer({ source, handler: async () => {} }).saw('deleted message');
  expect(maintain).not.toHaveBeenCalled();
  await first.consumer.stop();
  await expect.poll(() => maintain).toHaveBeenCalled();
});

it.each([
  { lacks: 'the function', statement: 'select trunkline.no_such_function()' },
  {
    lacks: 'the privilege',
    statement: 'set local role pg_monitor; select trunkline.run_maintenance_step()',
  },
])('warns and keeps consuming without $lacks', async ({ statement }) => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  vi.spyOn(trunkline, 'runMaintenance').mockImplementation(async () => {
    await database.pool.query(statement);
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const { errors } = await consumeOne();
  await expect
    .poll(() => warn.mock.calls)
    .toEqual([[expect.stringContaining('cannot run maintenance'), 'TrunklineConsumer']]);
  expect(errors).toEqual([]);
});
