import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { advanceCommitHorizon } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openSession } from '../../support/sessions.ts';
import {
  bodiesOf,
  changeVisibility,
  countMessages,
  createQueue,
  deleteMessages,
  receive,
  receiveOne,
  send,
} from '../../support/standard-calls.ts';
import { useMovedTime } from './moved-time.ts';

const { database, pool, now, pass, traffic } = useMovedTime();

/** For tests on the clock of the database, which the time of the others is far ahead of. */
const clockDatabase = useDatabase();

interface LateCommit {
  what: string;
  /** What the transaction does before the commit horizon is advanced, and between two times. */
  before?: (session: Client, queueId: string) => Promise<unknown>;
  between?: (session: Client, queueId: string) => Promise<unknown>;
}

const lateCommits: LateCommit[] = [
  {
    what: 'sent at once',
    before: (session, queueId) => send(session, queueId, ['late'], { now: now() }),
  },
  {
    what: 'sent after its transaction id was taken',
    before: (session) => session.query('select pg_current_xact_id()'),
    between: (session, queueId) => send(session, queueId, ['late'], { now: now() }),
  },
  {
    what: 'sent within a savepoint',
    before: async (session, queueId) => {
      await session.query('savepoint inner_work');
      await send(session, queueId, ['late'], { now: now() });
    },
  },
  {
    what: 'sent with a delay that is over by then',
    before: (session, queueId) =>
      send(session, queueId, ['late'], { delaysSeconds: [5], now: now() }),
  },
];

describe('A message that is committed after the commit horizon passed its time', () => {
  const rounds = 5;

  async function commitLate(
    { before, between }: LateCommit,
    isQuiet: boolean,
    queueId: string,
  ): Promise<void> {
    // So that the next two runs have deltas of this queue to fold.
    await traffic(queueId);
    await advanceCommitHorizon(pool, now());
    await traffic(queueId);
    pass(1);
    const session = await openSession(database);
    await session.query('begin');
    await before?.(session, queueId);
    for (let round = 1; round <= rounds; round += 1) {
      pass(10);
      if (!isQuiet) {
        await traffic(queueId);
      }
      await advanceCommitHorizon(pool, now());
      if (round === 2) {
        await between?.(session, queueId);
      }
    }
    await session.query('commit');
  }

  async function expectDelivered(queueId: string): Promise<void> {
    for (let round = 1; round <= 2; round += 1) {
      pass(60);
      await advanceCommitHorizon(pool, now());
      expect(await countMessages(pool, queueId, now())).toEqual({
        visible: 1,
        inFlight: 0,
        delayed: 0,
      });
      const options = { visibilityTimeoutSeconds: 0, now: now() };
      expect(await bodiesOf(receive(pool, queueId, options))).toEqual(['late']);
    }
  }

  describe.each([
    ['a quiet queue', true],
    ['a busy queue', false],
  ])('in %s', (_name, isQuiet) => {
    it.each(lateCommits)('delivers and counts a late commit that is $what', async (lateCommit) => {
      const queueId = await createQueue(pool);
      await commitLate(lateCommit, isQuiet, queueId);
      await expectDelivered(queueId);
    });

    it('delivers and counts a message whose visibility is changed to 0 in a long transaction', async () => {
      const queueId = await createQueue(pool);
      await send(pool, queueId, ['late'], { now: now() });
      const { receiptHandle } = await receiveOne(pool, queueId, {
        visibilityTimeoutSeconds: 43_200,
        now: now(),
      });
      const release = (session: Client) =>
        changeVisibility(session, queueId, [{ receiptHandle, timeoutSeconds: 0 }], now());
      await commitLate({ what: 'released', before: release }, isQuiet, queueId);
      await expectDelivered(queueId);
    });

    it('delivers and counts a message after the rollback of a long transaction that received it', async () => {
      const queueId = await createQueue(pool);
      await traffic(queueId);
      await send(pool, queueId, ['late'], { now: now() });
      const session = await openSession(database);
      await session.query('begin');
      await receiveOne(session, queueId, { now: now() });
      for (let round = 1; round <= rounds; round += 1) {
        pass(10);
        if (!isQuiet) {
          await traffic(queueId);
        }
        await advanceCommitHorizon(pool, now());
      }
      await session.query('rollback');
      await expectDelivered(queueId);
    });
  });

  it('delivers and counts messages of slow senders while others advance the commit horizon, on the clock', async () => {
    const queueId = await createQueue(clockDatabase.pool);
    const untilMs = performance.now() + 2_500;
    const sent = new Set<string>();
    const received: string[] = [];
    const sessions = await Promise.all(Array.from({ length: 6 }, () => openSession(clockDatabase)));
    let openSenders = sessions.length;

    async function sendSlowly(session: Client): Promise<void> {
      while (performance.now() < untilMs) {
        await session.query('begin');
        const ids = await send(session, queueId, ['a', 'b']);
        await sleep(Math.random() * 60);
        const isCommitted = Math.random() < 0.7;
        await session.query(isCommitted ? 'commit' : 'rollback');
        for (const id of isCommitted ? ids : []) {
          sent.add(id);
        }
      }
      openSenders -= 1;
    }

    async function consume(): Promise<void> {
      for (let isDone = false; !isDone;) {
        const areSendersDone = openSenders === 0;
        const messages = await receive(clockDatabase.pool, queueId);
        received.push(...messages.map(({ messageId }) => messageId));
        await deleteMessages(
          clockDatabase.pool,
          queueId,
          messages.map(({ receiptHandle }) => receiptHandle),
        );
        isDone = areSendersDone && messages.length === 0;
        await sleep(2);
      }
    }

    async function advanceHorizonOften(): Promise<void> {
      while (openSenders > 0) {
        await advanceCommitHorizon(clockDatabase.pool);
        await sleep(3);
      }
    }

    const senders = sessions.map(sendSlowly);
    await Promise.all([
      ...senders,
      consume(),
      consume(),
      advanceHorizonOften(),
      advanceHorizonOften(),
    ]);
    expect(received.sort()).toEqual([...sent].sort());
    expect(await countMessages(clockDatabase.pool, queueId)).toEqual({
      visible: 0,
      inFlight: 0,
      delayed: 0,
    });
  });
});
