import { describe, it } from 'vitest';
import type { TestDatabase } from '../../support/database.ts';
import { Queue } from './queue.ts';
import type { Kind, Way, Ways } from './ways.ts';

/** `rival` is the same queue in another session. */
type Check = (queue: Queue, way: Way, rival: Queue) => Promise<void>;

/** Returns a function that states a rule, and tests it on a new queue for each of its ways and kinds. */
export function rulesIn({ pool }: TestDatabase) {
  async function test(kind: Kind, way: Way, check: Check): Promise<void> {
    const [session, other] = [await pool.connect(), await pool.connect()];
    try {
      // A statement that waits for the rival would otherwise hang until the test times out.
      await session.query(`set lock_timeout = '1s'`);
      const queue = await Queue.create(kind, session);
      await check(queue, way, new Queue(queue.name, kind, other));
    } finally {
      for (const client of [other, session]) {
        await client.query('rollback; reset all; reset role');
        client.release();
      }
    }
  }

  return (sentence: string, ways: Ways, kinds: Kind[], check: Check): void => {
    describe(sentence, () => {
      for (const [name, way] of Object.entries(ways)) {
        it.each(kinds)(`${name}: %s`, (kind) => test(kind, way, check));
      }
    });
  };
}
