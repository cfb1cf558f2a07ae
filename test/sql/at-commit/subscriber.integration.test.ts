import { expect, it, onTestFinished } from 'vitest';
import { migrate } from '../../../src/migrator/migrate.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { requireDefined } from '../../support/values.ts';
import { createDatabase, useClusters } from '../../upgrades/logical-replica.ts';
import { bodiesIn, fifo } from './staged-calls.ts';

const clusters = useClusters();

it('sends from a trigger that a subscription fires as the owner of its table', async () => {
  const publisher = await createDatabase(requireDefined(clusters[0]), async () => {});
  const { pool } = await createDatabase(requireDefined(clusters[1]), async (url) => {
    await migrate(url, () => {});
  });
  const queue = await createQueue(pool, fifo);
  await publisher.pool.query('create publication orders for table public.orders');
  await pool.query(`create role shop;
    alter table public.orders owner to shop;
    select trunkline.grant_queues('shop', '${queue}', '{send}');
    create function public.announce() returns trigger language plpgsql as $$ begin
      perform trunkline.send_at_commit('${queue}', new.id::text, message_group_id => 'g');
      return null;
    end $$;
    create trigger announce after insert on public.orders for each row execute function public.announce();
    alter table public.orders enable always trigger announce`);
  await pool.query(`create subscription orders connection '${publisher.url}' publication orders`);
  onTestFinished(async () => void (await pool.query('drop subscription orders')));

  await publisher.pool.query('insert into public.orders values (1), (2)');
  await expect.poll(() => bodiesIn(pool, queue)).toEqual(['1', '2']);
  await publisher.pool.query('insert into public.orders values (3)');
  await expect.poll(() => bodiesIn(pool, queue)).toEqual(['1', '2', '3']);
});
