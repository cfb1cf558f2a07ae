import { describe, expect, it } from 'vitest';
import { foldCountDeltas } from '../../support/background-work.ts';
import { useDatabase } from '../../support/database.ts';
import { pagesOf } from '../../support/pages.ts';
import { openSession } from '../../support/sessions.ts';
import { paths, receiveCallOn } from '../../support/standard-calls.ts';

const database = useDatabase();
const otherDatabase = useDatabase({ isMigrated: false });

describe.each([
  ['this', database],
  ['another', otherDatabase],
])('Beside an unrelated writing transaction in %s database', (where, itsDatabase) => {
  it.each([where, `${where}.fifo`])('receives stay flat in queue %s', async (queue) => {
    const unrelated = await openSession(itsDatabase);
    await unrelated.query('begin; create temporary table work as select 1');
    const session = await openSession(database);
    const isFifo = queue.endsWith('.fifo');
    const attributes = isFifo ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {};
    await session.query('select trunkline.create_queue($1, $2)', [queue, attributes]);
    const { rows } = await session.query('select id from trunkline.queues where name = $1', [
      queue,
    ]);

    async function pagesAfter(batches: number): Promise<number> {
      for (let batch = 1; batch <= batches; batch += 1) {
        await session.query(
          `select trunkline.send_message_batch(
            $1, array_agg(gen_random_uuid()::text), message_group_ids => array_agg((number % 20)::text)
          )
          from generate_series(1, 100) as number`,
          [queue],
        );
        await session.query(
          'select trunkline.delete_message_batch($1, array_agg(receipt_handle)) from trunkline.receive_message($1, 100, 600)',
          [queue],
        );
      }
      await foldCountDeltas(session, rows[0].id);
      // The time is that of the in-flight sample, so that a slow machine does not make the receive count.
      const now = 'greatest(progress.sampled_at, progress.visible_from)';
      const receives = isFifo
        ? [`trunkline._receive_fifo_messages(queue, array[1], 600, 120000, p_now => ${now})`]
        : paths.map((path) => receiveCallOn(path, 1, 600, { now, queue: 'queue' }));
      const call = `${receives.join()}
        from trunkline.queues as queue
        join trunkline.queue_progress as progress on progress.queue_id = queue.id
        where queue.name = $1`;
      await pagesOf(session, call, [queue]);
      return await pagesOf(session, call, [queue]);
    }

    const atFirst = await pagesAfter(1);
    expect(await pagesAfter(50)).toBeLessThanOrEqual(atFirst * 2);
  });
});

it("a Consumer's receive passes the dead entries behind an open send once, also for keys and retries", async () => {
  const session = await openSession(database);
  const open = await openSession(database);
  await session.query(`select trunkline.create_queue('held'), trunkline.create_queue('other')`);
  await open.query(`begin; select trunkline.send_message('other', 'open')`);
  for (let batch = 1; batch <= 3; batch += 1) {
    await session.query(`
      select trunkline.send_message_batch('held', array_fill('body'::text, array[1000]));
      select trunkline.delete_message_batch('held', array_agg(receipt_handle))
      from trunkline.receive_message('held', 1000, 0)`);
  }
  await session.query('select trunkline.run_maintenance_step(true)');

  async function pagesAfter(preparation: string): Promise<number> {
    const receive = `count(*) from trunkline._receive_messages_for_consumer('held', '{}', 1, 1, 900, 'single', false)`;
    let pages = 0;
    for (const round of ['cold', 'warm']) {
      await session.query(preparation.replace('KEY', round));
      pages = await pagesOf(session, receive);
    }
    return pages;
  }

  const send = `select trunkline.send_message('held', 'body')`;
  const plain = await pagesAfter(send);
  const keyed = await pagesAfter(
    `select trunkline.send_keyed_message('held', 'KEY', 'body', 'replace')`,
  );
  const retried = await pagesAfter(
    `${send}; select trunkline.fail_message('held', receipt_handle, 'Down', 0) from trunkline.receive_message('held')`,
  );
  expect(plain).toBeGreaterThan(100);
  expect(Math.max(keyed, retried)).toBeLessThan(plain * 1.4);
});
