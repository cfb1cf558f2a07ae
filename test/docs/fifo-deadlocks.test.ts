import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { openParty, type Session } from '../support/sessions.ts';
import { requireDefined } from '../support/values.ts';

/** Runs the manual's ways to send to a FIFO queue, in the interleavings in which RETURNING deadlocks. */

const database = useDatabase();
const guide = readFileSync(
  resolve(import.meta.dirname, '../../docs/guides/transactions.md'),
  'utf8',
);
const excerpt = (pattern: RegExp): string => requireDefined(pattern.exec(guide)?.[0]);

const batch = `select trunkline.send_message_batch('transfers.fifo', array_agg(id::text),
  message_group_ids => array_agg(account_id::text), message_deduplication_ids => array_agg(id::text))
  from public.transfers where id in (1, 2)`;
const trigger = excerpt(/^create function public.announce_transfer[^`]+/m);
const check = excerpt(/set constraints[^`]+/);
const returning = `returning
  trunkline.send('transfers.fifo', 'x', message_group_id => account_id::text, message_deduplication_id => id::text)`;
const defer = 'alter table public.transfers alter constraint account initially deferred';

let lastId = 0;

/** Waits for transactions, and returns the SQLSTATEs of those that failed. */
async function failuresOf(...transactions: Promise<string | undefined>[]): Promise<string[]> {
  return (await Promise.all(transactions)).filter((code) => code !== undefined);
}

describe.each([
  { form: 'in RETURNING', setup: '', send: returning, overGroups: ['40P01'], overKey: ['40P01'] },
  { form: 'last, in one batch', setup: '', send: `; ${batch}` },
  {
    form: 'at the commit, in RETURNING',
    setup: '',
    send: returning.replace('.send', '$&_at_commit'),
  },
  { form: 'from a row trigger', setup: trigger, send: '' },
  { form: 'from a row trigger, with a deferred check', setup: `${defer}; ${trigger}`, send: '' },
  { form: 'before a deferred check', setup: defer, send: `; ${batch}`, overKey: ['40P01'] },
  { form: 'after a deferred check', setup: defer, send: `; ${check}; ${batch}` },
])('A FIFO send $form', ({ setup, send, overGroups = [], overKey = [] }) => {
  beforeAll(async () => {
    await database.pool.query(`
      ${excerpt(/^select trunkline.create_queue\('transfers.*/m)}
      drop table if exists public.transfers, public.accounts;
      drop function if exists public.announce_transfer;
      create table public.accounts (id bigint primary key);
      insert into public.accounts values (7), (8), (9);
      ${excerpt(/^create table public.transfers.*/m)}
      alter table public.transfers add constraint account foreign key (account_id) references public.accounts;
      ${setup}`);
  });

  function transfer({ client }: Session, accounts: number[]): Promise<string | undefined> {
    const ids = accounts.map(() => ++lastId);
    return client
      .query(`set deadlock_timeout = '20ms';
        insert into public.transfers select unnest(array[${ids}]), unnest(array[${accounts}])
        ${send.replace('(1, 2)', `(${ids})`)}`)
      .then(
        () => undefined,
        (error) => String(error.code),
      );
  }

  it(`${overGroups.length > 0 ? 'deadlocks' : 'succeeds'} with groups in opposite orders`, async () => {
    const gate = await openParty(database);
    const [first, second] = [await openParty(database), await openParty(database)];
    // Holding group 8 stops the first sender between its other two groups.
    await gate.begin();
    await transfer(gate, [8]);
    await gate.client.query(check);
    const forward = transfer(first, [7, 8, 9]);
    await first.untilBlocked();
    const backward = transfer(second, [9, 7, 8]);
    await second.untilBlocked();
    await gate.commit();
    expect(await failuresOf(forward, backward)).toEqual(overGroups);
  });

  it(`${overKey.length > 0 ? 'deadlocks' : 'succeeds'} beside a sender that has locked the referenced row`, async () => {
    const [holder, other] = [await openParty(database), await openParty(database)];
    await holder.begin();
    await holder.client.query('select from public.accounts where id = 7 for update');
    const waiting = transfer(other, [7]);
    await other.untilBlocked();
    const holding = transfer(holder, [7]).finally(() => holder.commit());
    expect(await failuresOf(waiting, holding)).toEqual(overKey);
  });
});

it('sends a row that is inserted into a partition, and one that is corrected', async () => {
  await database.pool.query(`
    drop table if exists public.transfers;
    drop function if exists public.announce_transfer;
    ${excerpt(/^select trunkline.create_queue\('transfers.*/m)}
    create table public.transfers (id bigint, account_id bigint) partition by range (id);
    create table public.early partition of public.transfers default;
    ${trigger}
    insert into public.early values (1, 70); delete from public.transfers; insert into public.transfers values (1, 90)`);
  const sent = await database.pool.query(
    `select message_group_id from trunkline.queue_messages where message_group_id in ('70', '90') order by 1`,
  );
  expect(sent.rows).toEqual([{ message_group_id: '70' }, { message_group_id: '90' }]);
});
