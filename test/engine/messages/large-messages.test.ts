import { expect, it, vi } from 'vitest';
import { Messages } from '../../../src/engine/messages/messages.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import type { Queue } from '../../../src/postgres/stores/queue-store.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/standard-calls.ts';

const { pool } = useDatabase();
const mebibyte = 1_048_576;

it('shares a statement among fewer receives when messages may be larger', async () => {
  const id = await createQueue(pool);
  const statements = new StatementRunner(pool);
  const run = vi.spyOn(statements, 'run');
  const messages = new Messages(statements, {
    inFlightLimits: { standard: 120_000, fifo: 20_000 },
    onMessages: () => {},
  });
  const countStatements = async (maximumMessageSizeBytes: number) => {
    const queue = { id, isFifo: false, maximumMessageSizeBytes } as Queue;
    const request = { limit: 10, visibilityTimeoutSeconds: 0, attemptId: undefined };
    run.mockClear();
    await Promise.all(
      Array.from({ length: 50 }, () => messages.receive(queue, request, () => true)),
    );
    return run.mock.calls.length;
  };
  expect(await countStatements(mebibyte)).toBeLessThan(5);
  // 500 messages of 1 MiB are as much as 62 of 8 MiB.
  expect(await countStatements(8 * mebibyte)).toBeGreaterThanOrEqual(8);
});
