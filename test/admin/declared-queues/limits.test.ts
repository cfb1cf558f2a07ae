import { expect, it } from 'vitest';
import { applyQueues, describeChange } from '../../../src/admin/declared-queues/apply.ts';
import { readQueuesFile } from '../../../src/admin/declared-queues/queues-file.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();

async function apply(limits: unknown): Promise<string[]> {
  const { queues } = readQueuesFile({ queues: { mail: { limits } } });
  const server = { accountId: '000000000000', region: 'us-east-1' };
  return (await applyQueues(pool, queues, server)).map(describeChange);
}

it('sets declared limits, keeps omitted ones and removes null ones', async () => {
  const limits = { maxInFlight: 10, maxPerSecond: 1 / 3 };
  expect(await apply(limits)).toEqual([`+ mail\n    maxInFlight: 10\n    maxPerSecond: ${1 / 3}`]);
  expect(await apply(limits)).toEqual([]);
  expect(await apply(undefined)).toEqual([]);
  expect(await apply({ maxInFlight: null })).toEqual(['~ mail\n    maxInFlight: 10 → null']);
  const { rows } = await pool.query('select max_in_flight, max_per_second from trunkline.queues');
  expect(rows).toEqual([{ max_in_flight: null, max_per_second: 1 / 3 }]);
});

it.each([
  [{ maxInFlight: 1.5 }, 'maxInFlight must be a whole number'],
  [{ maxPerSecond: '0,5' }, 'maxPerSecond must be a number'],
  [{ maxPerSecond: 0 }, 'Value 0 for maxPerSecond is invalid'],
  [{ perSecond: 5 }, 'Only maxInFlight, maxPerSecond and maxInFlightPerGroup can be used here'],
  [{ maxInFlightPerGroup: 1.5 }, 'maxInFlightPerGroup must be a whole number'],
  [
    { maxInFlight: 5, maxInFlightPerGroup: 101 },
    'queues.mail.limits.maxInFlightPerGroup: mail: Value 101 for maxInFlightPerGroup is invalid',
  ],
])('rejects %o', async (limits, message) => {
  await expect(apply(limits)).rejects.toThrow(message);
});
