import { expect, it } from 'vitest';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { storedIn, totalsOf } from '../support/dead-letters.ts';
import { createFifoQueue, sendAll } from '../support/fifo-calls.ts';
import { untilStatementsWait } from '../support/locks.ts';
import { openParty } from '../support/sessions.ts';
import { createPair, otherDatabase } from '../support/transfers.ts';

const source = useDatabase();
const target = useDatabase();
const compiled = useCompiledServer();

it('another server goes on with a transfer when one is killed in the middle', async () => {
  const { from, to } = await createPair(source.pool, target.pool, createFifoQueue);
  const environment = {
    TRUNKLINE_DATABASES: `main=${source.url} ${otherDatabase}=${target.url}`,
  };
  const killed = await startServerProcess(compiled, environment);
  // Stops the server after it has stored messages, and before it has counted them.
  const party = await openParty(target);
  await party.begin();
  await party.client.query('lock table trunkline.count_deltas in exclusive mode');
  const bodies = Array.from({ length: 3_000 }, (_, index) => `${index}`);
  await sendAll(
    source.pool,
    from,
    bodies.map((body) => ({ group: `${Number(body) % 10}`, deduplicationId: body })),
  );
  await untilStatementsWait(target.pool, '_store_transfer');
  await killed.kill('SIGKILL');
  await party.rollback();
  const other = await startServerProcess(compiled, environment);

  await expect
    .poll(async () => (await storedIn(target.pool, to)).length, { timeout: 60_000 })
    .toBe(bodies.length);
  const byGroup = (numbers: number[]) => numbers.toSorted((one, two) => (one % 10) - (two % 10));
  const arrived = (await storedIn(target.pool, to)).map(({ body }) => Number(body));
  expect(byGroup(arrived)).toEqual(byGroup(bodies.map(Number)));
  await expect
    .poll(() => totalsOf(source.pool, from))
    .toEqual({ added: bodies.length, removed: bodies.length });
  expect(await totalsOf(target.pool, to)).toEqual({ added: bodies.length, removed: 0 });
  await other.kill('SIGTERM');
  expect(other.output()).not.toMatch(/failed/);
});
