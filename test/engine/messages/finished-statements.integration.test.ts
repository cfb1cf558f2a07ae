import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it, vi } from 'vitest';
import { MessageStatements } from '../../../src/engine/messages/message-statements.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { QueueLookups } from '../../../src/postgres/stores/queue-lookups.ts';
import { useDatabase } from '../../support/database.ts';
import { requireDefined } from '../../support/values.ts';

const { pool } = useDatabase();

it('does not keep a requester alive through the parameters of a finished receive', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc');
  await pool.query(`select trunkline.create_queue('orders')`);
  const runner = new StatementRunner(pool);
  const queue = await new QueueLookups(runner).find({ accountId: '000000000000', name: 'orders' });
  // The spy holds on to the parameters, as pg's finished query does.
  const run = vi.spyOn(runner, 'run');
  const statements = new MessageStatements(runner, { standard: 1, fifo: 1 });

  const receive = async () => {
    const requester = { maxBytes: 1024 };
    const request = { limit: 1, visibilityTimeoutSeconds: 30, attemptId: undefined };
    await statements.receive(requireDefined(queue), [request], () => requester.maxBytes);
    return new WeakRef(requester);
  };
  const requester = await receive();

  await expect
    .poll(() => {
      collectGarbage();
      return requester.deref() === undefined;
    })
    .toBe(true);
  expect(run).toHaveBeenCalledOnce();
});
