import { expect, it } from 'vitest';
import { sendMany } from '../../sql/fair-queues/fair-calls.ts';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { everyService, serviceNamed } from '../../support/maintenance-services.ts';
import { createQueue, receive } from '../../support/standard-calls.ts';

const { pool } = useDatabase();

it('pauses for the documented intervals in an idle database', async () => {
  const pauses: Record<string, number> = {};
  for (const service of await everyService(pool)) {
    // The second run gets the state of the first.
    await service.runOnce();
    pauses[service.name] = await service.runOnce();
  }
  expect(pauses).toMatchObject({
    'advance commit horizon': 2_000,
    'catch up sequences': 60_000,
    'expire messages': 60_000,
    'finish receives': 2_000,
    'move messages': 1_000,
    'reap FIFO history': 5_000,
    'reap deduplication ids': 60_000,
    'reap spent tokens': 60_000,
    'reap message keys': 60_000,
    'reap message locations': 60_000,
    'reap queue tombstones': 10_000,
    'reap statistics': 600_000,
    'reap transfers': 600_000,
    'rescan low-water marks': 60_000,
    'sample statistics': 10_000,
    'trim archives': 60_000,
  });
  expect(pauses['find noisy groups']).toBeLessThanOrEqual(2_000);
});

it('examines the next queue for noisy groups at once after writing to one', async () => {
  for (const queueId of [await createQueue(pool), await createQueue(pool)]) {
    await sendMany(pool, queueId, 'loud', 200);
    await sendMany(pool, queueId, 'quiet', 1);
    await receive(pool, queueId, { limit: 50, visibilityTimeoutSeconds: 600 });
    await foldCountDeltas(pool, queueId);
  }
  const noisy = async () =>
    (await pool.query('select from trunkline.queues where has_noisy_groups')).rowCount;
  const service = await serviceNamed(pool, 'find noisy groups');
  expect([await service.runOnce(), await noisy()]).toEqual([1, 1]);
  await service.runOnce();
  expect(await noisy()).toBe(2);
});
