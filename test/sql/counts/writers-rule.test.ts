import { beforeAll, describe, expect, it } from 'vitest';
import { expireMessages, reapFifoHistory } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { openParty } from '../../support/sessions.ts';
import { createQueue, send } from '../../support/standard-calls.ts';
import { onlyItem } from '../../support/values.ts';
import { replaceClock } from './replaced-clock.ts';

// The commit horizon requires a transaction id and a write lock before a writer reads the clock or draws a delta id.
// Here, a time that was read too early has an odd number of microseconds, and triggers refuse to store it.

const database = useDatabase();
const { pool } = database;

beforeAll(async () => {
  await replaceClock(
    pool,
    `begin
      perform pg_sleep(0.001);
      return date_trunc('milliseconds', clock_timestamp()) + case
        when pg_current_xact_id_if_assigned() is not null and exists (
          select from pg_locks join pg_class on oid = relation
          where pid = pg_backend_pid() and mode in ('RowShareLock', 'RowExclusiveLock')
            and relnamespace = 'trunkline'::regnamespace and relkind = 'r'
        ) then interval '0' else interval '1 microsecond'
      end;
    end`,
  );
  await pool.query(
    `create function public.check_rule() returns trigger language plpgsql as $$
    begin
      if pg_current_xact_id_if_assigned() is null or exists (
        select from jsonb_each_text(to_jsonb(new))
        where key in ('visible_at', 'emptied_at', 'archived_at') and value ~ '[.][0-9]{5}1'
      ) then
        raise exception 'A write to % breaks the rule.', tg_table_name;
      end if;
      return new;
    end $$;
    ${['messages', 'message_groups', 'count_deltas', 'archive_entries']
      .map(
        (table) => `create trigger check_rule before insert or update on trunkline.${table}
        for each row execute function public.check_rule()`,
      )
      .join(';')}`,
  );
});

/** Each call is its own transaction, so none relies on the locks of another. */
async function call(text: string, ...values: unknown[]): Promise<Record<string, unknown>[]> {
  return (await pool.query(`select * from trunkline.${text}`, values)).rows;
}

describe.each(['standard', 'FIFO'])('Writers to a %s queue follow the rule', (type) => {
  const isFifo = type === 'FIFO';
  const group = isFifo ? 'group' : null;
  let count = 0;

  async function createWithMessage(): Promise<{ queue: string; dead: string }> {
    count += 1;
    const queue = `orders-${count}${isFifo ? '.fifo' : ''}`;
    const dead = `dead-${queue}`;
    const attributes = isFifo ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {};
    await call('create_queue($1, $2)', dead, attributes);
    await call('create_queue($1, $2)', queue, {
      ...attributes,
      RedrivePolicy: JSON.stringify({
        deadLetterTargetArn: `arn:aws:sqs:us-east-1:000000000000:${dead}`,
        maxReceiveCount: 1,
      }),
    });
    await call(`send_message($1, 'first', message_group_id => $2)`, queue, group);
    return { queue, dead };
  }

  const receive = (queue: string) => call('receive_message($1)', queue);
  const handleFrom = async (queue: string) => onlyItem(await receive(queue)).receipt_handle;

  it('when they send, receive and delete', async () => {
    const { queue } = await createWithMessage();
    await call('delete_message($1, $2)', queue, await handleFrom(queue));
    await reapFifoHistory(pool, 100);
    await call(`send_message_batch($1, array['next'], null, null, $2)`, queue, group && [group]);
    expect(await receive(queue)).toMatchObject([{ body: 'next' }]);
  });

  it('when they change visibility and move exhausted messages', async () => {
    const { queue, dead } = await createWithMessage();
    await call('change_message_visibility($1, $2, 0)', queue, await handleFrom(queue));
    expect(await receive(queue)).toEqual([]);
    expect(await receive(dead)).toHaveLength(1);
  });

  it('when they dead-letter a message and a task moves it back', async () => {
    const { queue, dead } = await createWithMessage();
    await call(`dead_letter_message($1, $2, 'invalid')`, queue, await handleFrom(queue));
    await call('start_message_move_task($1)', dead);
    await expect
      .poll(() => call('_run_message_move_task(10)').then(() => receive(queue)))
      .toHaveLength(1);
  });

  it('when they publish to a topic', async () => {
    const { dead: queue } = await createWithMessage();
    await call('create_topic($1, $2)', queue, { FifoTopic: isFifo });
    await call('subscribe($1, $1)', queue);
    await call(
      `publish($1, 'event', message_group_id => $2, message_deduplication_id => $2)`,
      queue,
      group,
    );
    expect(await receive(queue)).toHaveLength(1);
  });

  it('when they pause, redrive, replay and discard', async () => {
    const { queue, dead } = await createWithMessage();
    await call('set_archive_retention($1, 3600)', queue);
    await call('pause_queue($1)', queue);
    await call('resume_queue($1)', queue);
    const { message_id, receipt_handle } = onlyItem(await receive(queue));
    await call(`record_message_error($1, $2, 'failed')`, queue, receipt_handle);
    await call(`dead_letter_message($1, $2, 'invalid')`, queue, receipt_handle);
    await call('redrive_messages($1, $2)', dead, [message_id]);
    const redriven = onlyItem(await receive(queue));
    await call('delete_message($1, $2)', queue, redriven.receipt_handle);
    await call('replay_messages($1, $2)', queue, [redriven.message_id]);
    const replayed = onlyItem(await call('message_peek($1)', queue));
    await call('discard_messages($1, $2)', queue, [replayed.message_id]);
    expect(await receive(queue)).toEqual([]);
  });

  it('when they release, expedite and fail', async () => {
    const { queue, dead } = await createWithMessage();
    const { message_id, receipt_handle } = onlyItem(await receive(queue));
    await call('release_message($1, $2, 600)', queue, receipt_handle);
    await call('expedite_messages($1, $2)', queue, [message_id]);
    await call(`fail_message($1, $2, 'failed', 600)`, queue, await handleFrom(queue));
    await call(`fail_message($1, $2, 'failed', 0)`, dead, await handleFrom(dead));
    expect(await receive(dead)).toHaveLength(1);
  });

  it('when they change the delay', async () => {
    const { queue } = await createWithMessage();
    await call('set_queue_attributes($1, $2)', queue, { DelaySeconds: '900' });
    expect(await receive(queue)).toHaveLength(isFifo ? 0 : 1);
  });

  it('when they expire messages', async () => {
    const { queue } = await createWithMessage();
    await call('set_archive_retention($1, 3600)', queue);
    await pool.query(
      `update trunkline.messages set sent_at = sent_at - interval '11 years'
      where queue_id = (select id from trunkline.queues where name = $1)`,
      [queue],
    );
    expect(await expireMessages(pool, 10)).toBe(1);
  });
});

it('follows the rule in keyed sends and cancellations', async () => {
  await call(`create_queue('keyed')`);
  await call(`set_archive_retention('keyed', 3600)`);
  for (const onConflict of ['keep', 'keep', 'replace']) {
    await call(`send_keyed_message('keyed', 'key', 'a', $1, 60)`, onConflict);
  }
  expect(await call(`cancel_keyed_message('keyed', 'key') as found`)).toEqual([{ found: true }]);
});

it('follows the rule in a send that waited for the upgrade from a release without it', async () => {
  const queueId = await createQueue(pool);
  const { rows } = await pool.query<{ current: string }>(
    `select pg_get_functiondef('trunkline._send_standard_messages_returning_ids'::regproc) as current`,
  );
  const { current } = onlyItem(rows);
  await pool.query(current.replace(/^begin$/m, 'begin p_now := public.test_clock();'));
  const [sender, upgrade] = [await openParty(database), await openParty(database)];
  await expect(send(sender.client, queueId, ['a'])).rejects.toThrow('breaks the rule');

  await upgrade.begin();
  await upgrade.client.query(`lock table trunkline.queues; ${current}`);
  const [sent] = await Promise.all([
    send(sender.client, queueId, ['a']),
    sender.untilBlocked().then(() => upgrade.commit()),
  ]);
  expect(sent).toHaveLength(1);
});
