import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { openConsole } from '../../admin/console/console-port.ts';
import { useDatabase } from '../../support/database.ts';
import { runLength } from '../../support/run-length.ts';
import { checkDryRun, checkInvariants } from './moves-model/invariants.ts';
import { installLedger } from './moves-model/ledger.ts';
import { players, step } from './moves-model/steps.ts';
import { deadLetterQueues, World } from './moves-model/world.ts';

/**
 * While a job is being renamed, four actors at once send, run, cancel, move and erase its keyed jobs, and change its
 * dead-letter queue. `model.integration.test.ts` checks one call at a time, and so can predict more.
 */

const database = useDatabase();
const steps = fc.array(step, { minLength: 8, maxLength: 8 });
const round = fc.noBias(fc.tuple(steps, steps, steps, steps));

it('keeps the promises of keys through moves and erasures', { timeout: 900_000 }, async () => {
  const world = new World(database, await openConsole(database));
  await world.deploy();
  await installLedger(database.pool);
  const rounds = await fc.sample(round, { numRuns: runLength({ quick: 20, full: 200 }) });
  for (const [index, actors] of rounds.entries()) {
    await Promise.all(
      actors.map(async (ofActor) => {
        for (const [action, choices] of ofActor) {
          await players[action](world, choices);
        }
      }),
    );
    await checkInvariants(world);
    if (index % 5 === 4) {
      await checkDryRun(world, deadLetterQueues[index % 2] as string);
      await database.pool.query(
        `select trunkline._reap_message_keys(100, null, now() + interval '1 day')`,
      );
    }
  }
  expect(world.moves.size).toBeGreaterThan(0);
});
