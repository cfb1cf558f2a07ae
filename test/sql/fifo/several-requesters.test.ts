import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MessageStatements } from '../../../src/engine/messages/message-statements.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { useDatabase } from '../../support/database.ts';
import {
  createFifoQueue,
  inFlightQuota,
  receiveBodies,
  sendAll,
} from '../../support/fifo-calls.ts';

/** Receives of a FIFO queue that share a statement. */

const database = useDatabase();
const { pool } = database;

/** A queue with messages named by group and number, sent in this order. */
async function queueOf(names: readonly string[]): Promise<string> {
  const queueId = await createFifoQueue(pool);
  const messages = names.map((name) => ({ group: groupOf(name), deduplicationId: name }));
  await sendAll(pool, queueId, messages);
  return queueId;
}

function groupOf(name: string): string {
  return name.replace(/\d+$/, '');
}

async function receiveFor(
  queueId: string,
  limits: readonly number[],
  inFlightLimit = inFlightQuota,
): Promise<string[][]> {
  const statements = new MessageStatements(new StatementRunner(pool), {
    standard: 0,
    fifo: inFlightLimit,
  });
  const { rows } = await pool.query(
    'select id, account_id as "accountId", name from trunkline.queues where id = $1',
    [queueId],
  );
  const { results } = await statements.receive(
    { ...rows[0], isFifo: true },
    limits.map((limit) => ({ limit, visibilityTimeoutSeconds: 30, attemptId: undefined })),
  );
  return results.map(({ messages }) => messages.map(({ body }) => body));
}

describe('Several requesters in one statement', () => {
  it('gives each requester other groups, in order, the longest waiting first', async () => {
    const queueId = await queueOf(['a1', 'b1', 'a2', 'c1', 'b2', 'a3']);
    expect(await receiveFor(queueId, [2, 10, 10])).toEqual([['a1', 'a2'], ['b1', 'b2'], ['c1']]);
  });

  it('gives requesters more groups when one has too few messages, the first requesters first', async () => {
    const queueId = await queueOf(['a1', 'b1', 'c1', 'd1', 'e1', 'e2']);
    expect(await receiveFor(queueId, [2, 3])).toEqual([
      ['a1', 'c1'],
      ['b1', 'd1', 'e1'],
    ]);
    expect(await receiveBodies(pool, queueId)).toEqual([]);
  });

  it('gives requesters nothing, or less than they asked for, when there is no more', async () => {
    const queueId = await queueOf(['a1', 'b1']);
    expect(await receiveFor(queueId, [1, 1, 1])).toEqual([['a1'], ['b1'], []]);
    expect(await receiveFor(queueId, [10, 10])).toEqual([[], []]);
  });

  it('gives all requesters together no more than may be in flight', async () => {
    const queueId = await queueOf(['a1', 'a2', 'b1', 'b2', 'c1']);
    expect(await receiveFor(queueId, [2, 2, 2], 3)).toEqual([['a1', 'a2'], ['b1'], []]);
    expect(await receiveFor(queueId, [2], 3)).toEqual([[]]);
  });

  it('gives each message to one requester, whatever each wants', { timeout: 60_000 }, async () => {
    const anyNames = fc
      .array(fc.constantFrom('a', 'b', 'c', 'd', 'e', 'f'), { maxLength: 40 })
      .map((groups) => groups.map((group, index) => `${group}${index}`));
    const anyLimits = fc.array(fc.integer({ min: 1, max: 10 }), { minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(anyNames, anyLimits, async (names, limits) => {
        const received = await receiveFor(await queueOf(names), limits);
        const groups = received.map((messages) => [...new Set(messages.map(groupOf))]);
        const allGroups = groups.flat();
        expect(allGroups).toHaveLength(new Set(allGroups).size);
        received.forEach((messages, requester) => {
          expect(messages.length).toBeLessThanOrEqual(limits[requester] ?? 0);
          for (const group of groups[requester] ?? []) {
            const ofGroup = messages.filter((name) => groupOf(name) === group);
            const sent = names.filter((name) => groupOf(name) === group);
            expect(ofGroup).toEqual(sent.slice(0, ofGroup.length));
          }
        });
        // A requester that wanted more got all groups that were left.
        if (received.some((messages, requester) => messages.length < (limits[requester] ?? 0))) {
          expect([...allGroups].sort()).toEqual([...new Set(names.map(groupOf))].sort());
        }
      }),
      { numRuns: 60 },
    );
  });
});
