import { describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import { type Delivery, TenantQueue } from '../lanes/tenant-queue.ts';
import { findNoisyGroups } from './fair-calls.ts';

/** How many deliveries a quiet tenant waits for, through the public API. */

const database = useDatabase();
const { pool } = database;

const maintain = () => pool.query('call trunkline.run_maintenance()');

/** Ten workers, each of which deletes its message before it receives another. */
class Workers {
  readonly #queue: TenantQueue;
  readonly #held: Delivery[] = [];

  constructor(queue: TenantQueue) {
    this.#queue = queue;
  }

  async next(): Promise<Delivery | undefined> {
    if (this.#held.length === 10) {
      await this.#queue.delete(this.#held.splice(0, 1));
    }
    const received = await this.#queue.receive(1);
    this.#held.push(...received);
    return received[0];
  }

  /** Returns how many of the next deliveries go to each tenant. */
  async shares(deliveries: number): Promise<Record<string, number>> {
    const shares: Record<string, number> = {};
    for (let count = 0; count < deliveries; count += 1) {
      const group = String((await this.next())?.message_group_id);
      shares[group] = (shares[group] ?? 0) + 1;
    }
    return shares;
  }

  /** Returns how many other messages are delivered before `count` of the quiet tenant, up to `most` plus one. */
  async waitOfQuiet(most: number, count = 1): Promise<number> {
    let [others, missing] = [0, count];
    while (missing > 0 && others <= most) {
      if ((await this.next())?.message_group_id === 'quiet') {
        missing -= 1;
      } else {
        others += 1;
      }
    }
    return others;
  }
}

const sendQuiet = (queue: TenantQueue) => queue.send('quiet', { group: 'quiet' });

const cases: {
  name: string;
  most: number;
  count?: number;
  send: (queue: TenantQueue) => Promise<unknown>;
}[] = [
  {
    name: 'one tenant has 75 % of 1,600 messages',
    most: 400,
    async send(queue) {
      await queue.fill(1_600, `case when number % 4 > 0 then 'large' else (number / 8)::text end`);
      await sendQuiet(queue);
      await maintain();
    },
  },
  {
    name: 'one tenant was alone with 2,000 messages',
    most: 0,
    async send(queue) {
      await queue.fill(2_000, `'large'`);
      await maintain();
      await sendQuiet(queue);
    },
  },
  {
    name: 'its message is in the middle of 4,500 of one tenant',
    most: 0,
    async send(queue) {
      await queue.fill(3_000, `'large'`);
      await sendQuiet(queue);
      await queue.fill(1_500, `'large'`);
      await maintain();
    },
  },
  {
    name: 'a second tenant outgrows the noisy one',
    most: 1,
    async send(queue) {
      await queue.fill(101, `case number when 0 then 'other' else 'first' end`);
      await maintain();
      await queue.fill(900, `'second'`);
      await maintain();
      await sendQuiet(queue);
    },
  },
  {
    name: 'a transaction that has sent to another queue stays open',
    most: 0,
    async send(queue) {
      const [party, other] = [await openParty(database), await TenantQueue.create(pool, null)];
      await party.begin();
      await other.send('open', { on: party.client });
      await queue.fill(1_500, `'large'`);
      await sendQuiet(queue);
      await maintain();
    },
  },
  {
    name: 'it has 50 messages behind 3,000 of another',
    most: 0,
    count: 50,
    async send(queue) {
      await queue.fill(3_000, `'large'`);
      await maintain();
      await queue.fill(50, `'quiet'`);
      await maintain();
    },
  },
];

describe.each([null, 10])('With a limit per group of %s, a quiet tenant', (limit) => {
  // Under a limit, backlogs take turns with it at random.
  const slack = (count = 1, most = 0) => (limit ? 20 + 3 * count + most / 6 : 0);

  it.each(cases)('waits for about $most others when $name', async ({ send, most, count }) => {
    const queue = await TenantQueue.create(pool, limit);
    await send(queue);
    const bound = most + slack(count, most);
    expect(await new Workers(queue).waitOfQuiet(bound, count)).toBeLessThanOrEqual(bound);
  });

  it('does not wait for a tenant that sends more than the workers handle', async () => {
    const queue = await TenantQueue.create(pool, limit);
    const workers = new Workers(queue);
    const waits = [];
    for (let round = 0; round < 4; round += 1) {
      await queue.fill(200, `'large'`);
      await sendQuiet(queue);
      if (round === 0) {
        await maintain();
      }
      waits.push(await workers.waitOfQuiet(25));
      await maintain();
      await workers.next();
    }
    expect(Math.max(...waits)).toBeLessThanOrEqual(slack());
  });
});

it.each([0, 5_000])(
  'keeps many backlogs from delaying a quiet tenant under a limit, behind %s messages of one',
  async (large) => {
    const queue = await TenantQueue.create(pool, 10);
    await queue.fill(large, `'large'`);
    await queue.fill(6_000, 'number / 100');
    await maintain();
    await sendQuiet(queue);
    expect(await new Workers(queue).waitOfQuiet(30)).toBeLessThanOrEqual(30);
  },
);

it('serves every backlog under a limit, whether or not its tenant is noisy', async () => {
  const queue = await TenantQueue.create(pool, 10);
  const tenants = ['a', 'b', 'c', 'd'];
  for (const tenant of tenants) {
    await queue.fill(1_000, `'${tenant}'`);
  }
  await maintain();
  expect(Object.keys(await new Workers(queue).shares(100)).toSorted()).toEqual(tenants);
});

it.each([
  { state: 'is skipped', isSkipped: true },
  { state: 'cannot be skipped yet', isSkipped: false },
])('leaves a small share under a limit to a noisy tenant that $state', async ({ isSkipped }) => {
  const queue = await TenantQueue.create(pool, 10);
  // The small tenants in its backlog are skipped too, and soon have nothing left.
  await queue.fill(2_000, `case when number % 100 = 0 then number::text else 'large' end`);
  await (isSkipped ? maintain() : findNoisyGroups(pool, await queue.id()));
  await queue.fill(400, `'small' || number`);
  const { large } = await new Workers(queue).shares(300);
  expect(large).toBeGreaterThan(0);
  expect(large).toBeLessThan(70);
});

it('does not let a full group hide the preferred messages behind its own', async () => {
  const queue = await TenantQueue.create(pool, 2);
  await queue.fill(2_000, `'large'`);
  await queue.receive(2);
  await findNoisyGroups(pool, await queue.id());
  await queue.fill(20, `'medium'`);
  await sendQuiet(queue);
  await queue.send('urgent', { group: 'other', priority: 1 });
  expect(await queue.bodies(4)).toEqual(['urgent', '0', '1', 'quiet']);
});

it.each([2, 3, 8, 10])('finds no noisy group among %s equal tenants', async (tenants) => {
  const queue = await TenantQueue.create(pool, null);
  // The tenants' shares vary, as they do by chance.
  await queue.fill(500, `abs(hashint4(number)) % ${tenants}`);
  await queue.receive(100);
  await maintain();
  const { rows } = await pool.query(
    'select noisy_groups::integer from trunkline.queue_backlog where queue_name = $1',
    [queue.name],
  );
  expect(rows).toEqual([{ noisy_groups: 0 }]);
});
