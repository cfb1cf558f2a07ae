import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openParty, openSessionAs } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { requireDefined } from '../../support/values.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;

describe.each(['text', 'json', 'jsonb'])('send with a body of %s', (type) => {
  it('passes on every argument, rounds the delay up, and returns the ID', async () => {
    const [queue, fifo] = [await createQueue(pool), await createQueue(pool, { FifoQueue: true })];
    const attributes = { a: { DataType: 'String', StringValue: 'b' } };
    const trace = 'Root=1-5759e988-bd862e3fe1be46a994272793';
    const { rows } = await pool.query(
      `select trunkline.send($1, '[1]'::${type}, $2) as delayed,
        trunkline.send($3, '[2]'::${type}, null, $4::jsonb, 'group', 'once', $5) as grouped`,
      [queue, 599.01, fifo, attributes, trace],
    );
    const delayed = await pool.query(
      'select message_id, body, (visible_at - sent_at)::text as delay from trunkline.message_peek($1)',
      [queue],
    );
    expect(delayed.rows).toEqual([{ message_id: rows[0].delayed, body: '[1]', delay: '00:10:00' }]);
    expect(
      (await pool.query('select * from trunkline.receive_message($1)', [fifo])).rows,
    ).toMatchObject([
      {
        message_id: rows[0].grouped,
        body: '[2]',
        message_attributes: attributes,
        message_group_id: 'group',
        message_deduplication_id: 'once',
        trace_header: trace,
      },
    ]);
  });

  it('is allowed only where send_message is', async () => {
    const [role, granted, other] = [
      await temporaryRole(pool),
      await createQueue(pool),
      await createQueue(pool),
    ];
    await pool.query(`select trunkline.grant_queues($1, $2, '{send}')`, [role, granted]);
    const session = await openSessionAs(database, role);
    const sendTo = (queue: string) =>
      session.query(`select trunkline.send($1, '1'::${type})`, [queue]);
    await sendTo(granted);
    await expect(sendTo(other)).rejects.toMatchObject({ code: '42501' });
    await pool.query(
      `revoke execute on function trunkline.send_message(text, ${type}, bigint, anycompatible, text, text, text) from ${role}`,
    );
    await expect(sendTo(granted)).rejects.toMatchObject({ code: '42501' });
  });

  it("works in another role's security definer function once it has been revoked", async () => {
    const [role, queue] = [await temporaryRole(pool), await createQueue(pool)];
    await pool.query(`
      select trunkline.grant_queues('${role}', '${queue}', '{send}');
      revoke execute on function trunkline.send(text, ${type}, float8, anycompatible, text, text, text) from ${role};
      create function public.send_${type}() returns uuid language sql security definer
        as $$ select trunkline.send('${queue}', '1'::${type}) $$`);
    const session = await openSessionAs(database, role);
    await session.query(`select public.send_${type}()`);
    await pool.query(
      `revoke execute on function trunkline.send_message(text, ${type}, bigint, anycompatible, text, text, text) from ${role}`,
    );
    await session.query(`select public.send_${type}()`);
    const { rowCount } = await pool.query(
      'select from trunkline.queue_messages where queue_name = $1',
      [queue],
    );
    expect(rowCount).toBe(2);
  });
});

describe('The transactions guide', () => {
  const guide = readFileSync(
    resolve(import.meta.dirname, '../../../docs/guides/transactions.md'),
    'utf8',
  );
  const [setup, ...examples] = [...guide.matchAll(/^```sql\n(.*?)^```$/gms)].map(
    ([, text = '']) => text,
  );
  // test/docs/fifo-deadlocks.test.ts runs the sends to a FIFO queue.
  const statements = examples
    .filter((example) => !example.includes('create trigger') && !example.includes('.fifo'))
    .flatMap((example) => example.split(/;\n/))
    .map((statement) => statement.trim())
    .filter((statement) => /trunkline\.(send|publish)/.test(statement));

  const sending = `trunkline.send('orders', customer)`;
  const otherSafeForms = [
    `insert into public.orders overriding system value select id + 150, customer from public.orders
    on conflict (id) do nothing returning ${sending}`,
    `insert into public.orders overriding system value select id + 150, customer from public.orders
    on conflict (id) do update set customer = excluded.customer returning ${sending}`,
    `with unread as (update public.orders set customer = 'Ada' returning ${sending}) select from public.orders`,
    `delete from public.orders returning ${sending}`,
    `select ${sending} from public.orders order by customer limit 10`,
  ];

  beforeAll(async () => {
    await pool.query(`${requireDefined(setup)}
      select trunkline.create_queue('greetings'), trunkline.create_topic('customers');
      select trunkline.subscribe('customers', 'orders');
      update trunkline.settings set purge_cooldown_seconds = 0`);
  });

  beforeEach(async () => {
    // Such statistics invite the planner to reuse the results of calls.
    await pool.query(`
      truncate public.orders restart identity;
      insert into public.orders (customer) select ('{Ada, Alan, Grace}'::text[])[n % 3 + 1] from generate_series(1, 300) as n;
      analyze public.orders;
      select trunkline.purge_queue('orders'), trunkline.purge_queue('greetings')`);
  });

  /** Runs a statement while another transaction updates every order, and commits that once the statement waits. */
  async function runBesideUpdate(statement: string): Promise<{ rows: number; messages: number }> {
    const [other, sender] = [await openParty(database), await openParty(database)];
    await other.begin();
    await other.client.query('update public.orders set customer = customer');
    const running = sender.client.query(statement);
    if (/\b(update|delete|conflict)\b/.test(statement)) {
      await sender.untilBlocked();
    }
    await other.commit();
    const result = await running;
    const { rows } = await pool.query(
      `select count(*)::integer from trunkline.queue_messages where queue_name in ('orders', 'greetings')`,
    );
    return { rows: Number(result.rows[0]?.count ?? result.rowCount), messages: rows[0].count };
  }

  it('has examples that send', () => {
    expect(statements.length).toBeGreaterThanOrEqual(7);
  });

  it.each([...statements, ...otherSafeForms])(
    'sends once for each row of %s',
    async (statement) => {
      const { rows, messages } = await runBesideUpdate(statement);
      expect(rows).toBeGreaterThan(0);
      expect(messages).toBe(rows);
      const { rows: mismatched } = await pool.query(
        `select id from public.orders
      left join trunkline.queue_messages as message using (message_id)
      where message_id is not null
        and message.body is distinct from customer and message.body is distinct from json_build_object('order', id)::text`,
      );
      expect(mismatched).toEqual([]);
    },
  );

  it.each(statements.filter((statement) => statement.includes('materialized')))(
    'sends nothing twice when two sessions run %s',
    async (statement) => {
      const [first, second] = [await openParty(database), await openParty(database)];
      await first.begin();
      await first.client.query(statement);
      const running = second.client.query(statement);
      await second.untilBlocked();
      await first.commit();
      await running;
      const { rows } = await pool.query(
        `select from trunkline.queue_messages where queue_name = 'orders'`,
      );
      expect(rows).toHaveLength(300);
    },
  );

  it.each([
    [`select from public.orders, trunkline.send_message_batch('orders', array[customer])`, 3],
    [`select sent.* from public.orders, lateral (select ${sending}) as sent`, 3],
    [`update public.orders set message_id = ${sending}`, 600],
    [`select ${sending} from public.orders for update`, 600],
    [`select unnest(array[customer]), ${sending} from public.orders`, 600],
    [`with sent as (select ${sending} from public.orders) select from public.orders`, 0],
  ])('is right to warn of %s', async (statement, messages) => {
    expect(await runBesideUpdate(statement)).toEqual({ rows: 300, messages });
  });
});
