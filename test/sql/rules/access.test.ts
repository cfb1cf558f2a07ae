import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { hours, type Queue } from './queue.ts';
import { rulesIn } from './rule.ts';
import {
  bothTypes,
  deadLetterings,
  failures,
  handleUses,
  receives,
  sends,
  type Way,
  type Ways,
  withoutServer,
} from './ways.ts';

const database = useDatabase();
const rule = rulesIn(database);

// Roles belong to the whole cluster, so their names are random.
const prefix = `trunkline_test_${randomUUID().slice(0, 8)}`;
const roles = ['send', 'receive'].flatMap((privilege) => [
  `${prefix}_with_${privilege}`,
  `${prefix}_without_${privilege}`,
]);

beforeAll(async () => {
  await database.pool.query(roles.map((role) => `create role ${role};`).join(''));
  for (const privilege of ['send', 'receive']) {
    // The grant on another queue lets the second role execute the functions.
    await database.pool.query(
      `select trunkline.grant_queues($1, '*', array[$3]),
        trunkline.grant_queues($2, 'another', array[$3]),
        trunkline.grant_queues($2, '*', array_remove('{send,receive,peek,manage}', $3))`,
      [`${prefix}_with_${privilege}`, `${prefix}_without_${privilege}`, privilege],
    );
  }
});

afterAll(() => database.pool.query(`drop owned by ${roles} cascade; drop role ${roles}`));

/** Each call returns whether it has had its effect. It gets the handles of messages in flight. */
type Call = (queue: Queue, way: Way, handles: string[]) => Promise<boolean>;

const actions: [string, string, Ways, Call][] = [
  ['Sending', 'send', sends, async (queue, way) => (await queue.send('xy', { way })).length === 2],
  ['Receiving', 'receive', receives, async (queue, way) => (await queue.bodies(way)) === 'c'],
  [
    'Using a handle',
    'receive',
    { ...handleUses, ...deadLetterings },
    (queue, way, handles) => queue.accepts(way, handles),
  ],
];

async function fill(queue: Queue): Promise<string[]> {
  await queue.redrive(9);
  await queue.send('abc');
  return await queue.handles(hours, 2);
}

for (const [action, privilege, ways, call] of actions) {
  rule(
    `${action} needs the ${privilege} privilege on that queue, and no other`,
    withoutServer(ways),
    bothTypes,
    async (queue, way) => {
      const handles = await fill(queue);
      await queue.session.query(`set role ${prefix}_without_${privilege}`);
      await expect(call(queue, way, handles.slice(0, 1))).rejects.toThrow(/may not/);
      await expect(call(queue, way, handles)).rejects.toThrow(/may not/);
      await queue.session.query(`set role ${prefix}_with_${privilege}`);
      expect(await call(queue, way, handles)).toBe(true);
    },
  );

  rule(
    `${action} stays in the session's account`,
    withoutServer(ways),
    ['plain'],
    async (queue, way) => {
      const handles = await fill(queue);
      await queue.session.query(`set trunkline.account_id = '111111111111'`);
      await expect(call(queue, way, handles.slice(0, 1))).rejects.toMatchObject({ code: 'TQ001' });
      await expect(call(queue, way, handles)).rejects.toMatchObject({ code: 'TQ001' });
    },
  );

  rule(
    `${action} does not reach a queue of another account by default`,
    withoutServer(ways),
    ['plain'],
    async (queue, way) => {
      const handles = await fill(queue);
      await queue.run(`update trunkline.queues set account_id = '111111111111' where name = $1`);
      await expect(call(queue, way, handles)).rejects.toMatchObject({ code: 'TQ001' });
      await queue.session.query(`set trunkline.account_id = '111111111111'`);
      expect(await call(queue, way, handles)).toBe(true);
    },
  );
}

for (const [ways, exhaust] of [
  [receives, (queue, way) => queue.bodies(way)],
  [{ ...failures, ...deadLetterings }, (queue, way, handles) => queue.accepts(way, handles)],
] as [Ways, (...values: Parameters<Call>) => Promise<unknown>][]) {
  rule(
    'A dead letter stays in its account, even if another has a queue of the same name',
    ways,
    bothTypes,
    async (queue, way) => {
      const namesake = await queue.neighbor();
      await queue.run(`update trunkline.queues set account_id = '111111111111' where name = $1`);
      await queue.session.query(`set trunkline.account_id = '111111111111'`);
      await namesake.run(
        'select trunkline.create_queue($1, $2::jsonb)',
        queue.isFifo ? { FifoQueue: true } : {},
      );
      await queue.set({
        RedrivePolicy: { deadLetterTargetArn: namesake.name, maxReceiveCount: 1 },
      });
      await queue.send('a');
      await exhaust(queue, way, await queue.handles(ways === receives ? 0 : hours));
      expect(await namesake.bodies()).toBe('a');
    },
  );
}
