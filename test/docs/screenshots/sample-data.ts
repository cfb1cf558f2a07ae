import { applyQueues } from '../../../src/entries/migrate/index.ts';
import type { TestDatabase, TestDatabaseOptions } from '../../../src/testing/index.ts';

/** A small shop with an hour of traffic, which takes seconds because time is skipped. */

const deadLettersTo = (deadLetterTargetArn: string) => ({
  attributes: { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 } },
});

export const declarations: TestDatabaseOptions['declarations'] = {
  queues: {
    'payments.fifo': deadLettersTo('payments-failed.fifo'),
    'payments-failed.fifo': {},
    'search-index': {},
    thumbnails: {},
  },
};

/** How many messages each queue gets, and its consumers handle, in a given minute. */
const traffic: Record<string, (minute: number) => [sent: number, handled: number]> = {
  emails: (minute) => [Math.round(60 + 35 * Math.sin(minute / 4)), 70],
  invoices: (minute) => [minute % 15 === 10 ? 120 : 6, 20],
  'search-index': (minute) => [minute === 25 ? 3_000 : 30, 95],
  thumbnails: (minute) => [40 + minute, 55],
  webhooks: (minute) => [25, minute > 35 && minute < 50 ? 0 : 50],
};

/** How long a handler takes in a given minute. A deploy slows the emails. */
function secondsOf(queueName: string, minute: number): number {
  return queueName === 'emails' && minute >= 30 ? 1.9 : queueName.length / 20;
}

export async function addSampleData(db: TestDatabase): Promise<void> {
  const options = { handler() {}, attempts: 5 };
  const limits = { maxInFlightPerGroup: 50 };
  const invoices = db.trunkline.defineJob('invoices', { ...options, limits });
  const webhooks = db.trunkline.defineJob('webhooks', { ...options, limits, onFailed() {} });
  const emails = db.trunkline.defineJob('emails', options);
  await applyQueues(db.url, { jobs: [emails, invoices, webhooks] });
  for (const customer of ['Acme Ltd', 'Globex', 'Initech']) {
    await invoices.schedule(customer, { cron: '0 * * * *', value: { customer } });
  }
  for (let minute = 0; minute <= 60; minute += 1) {
    await db.advanceTime(60);
    for (const [queueName, inMinute] of Object.entries(traffic)) {
      await addTraffic(db, queueName, ...inMinute(minute), secondsOf(queueName, minute));
    }
    if (minute >= 30 && minute < 48) {
      await addDeadLetters(db, 'emails', 10, 'TypeError: template.render is not a function');
    }
    if (minute % 20 === 5) {
      await addDeadLetters(db, 'emails', 2, 'Mailbox unavailable');
      await addDeadLetters(db, 'invoices', 4, 'The tax service responded with 503');
    }
    if (minute === 55) {
      await addStuckGroup(db);
    }
    await db.trunkline.runMaintenance();
    // Maintenance samples the history only once per real minute.
    await db.pool.query('select trunkline._sample_statistics()');
  }
  await db.pool.query(
    `select trunkline.receive_message('thumbnails', 8, 600);
    select trunkline.receive_message('search-index', 20, 600);
    select trunkline.send_message('emails', 'reminder', 900) from generate_series(1, 14);
    select trunkline.send_message('webhooks', json_build_object('order', id)::text) from generate_series(1, 9) as id;
    select trunkline.fail_message('webhooks', receipt_handle, 'The endpoint responded with 502', 600)
    from trunkline.receive_message('webhooks', 6);
    select trunkline.send_message(name, '{"order": 100300}', message_group_id => tenant)
    from (values ('thumbnails', 'acme', 412), ('search-index', 'acme', 96), ('thumbnails', 'globex', 57), ('search-index', 'initech', 12))
      as backlog (name, tenant, count), generate_series(1, count);
    select trunkline.pause_group(name, 'globex') from unnest('{emails, webhooks, thumbnails}'::text[]) as name`,
  );
  await addWorkers(db);
  await db.trunkline.runMaintenance();
  await db.pool.query('select trunkline._sample_statistics()');
}

/** Writes the reports directly, since real workers would have this machine's name and drain the queues. */
async function addWorkers({ pool, trunkline }: TestDatabase): Promise<void> {
  const emails = trunkline.declareJob('emails');
  for (const order of [100_201, 100_202, 100_203, 100_204]) {
    await emails.send({ order }, { key: `receipt:${order}`, priority: 1 });
  }
  await pool.query(`
    select trunkline.send_message('invoices', '{"order": 100200}') from generate_series(1, 4);
    insert into trunkline.worker_reports (id, started_at, seen_at, pid, is_stopping, account_id, role_name, host, label, jobs)
    select
      gen_random_uuid(), now() - interval '31 minutes', now(), 17, false, trunkline._account_id(), 'shop',
      'worker-' || number, 'v2.4.1',
      array(
        select row(name, 10, cardinality(ids), ids, durations_ms[:cardinality(ids)])::trunkline.reported_job
        from (values ('emails', 2, array[1800 * number, 900]), ('invoices', 2 - number, array[754000]), ('webhooks', 0, '{}'))
          as job (name, count, durations_ms)
        cross join lateral (
          select array(select message_id::uuid from trunkline.receive_message(name, greatest(count, 1), 900) where count > 0) as ids
        ) as received
      )
    from generate_series(1, 2) as number;
    update trunkline.messages set received_at = received_at - interval '13 minutes'
    where message_id in (select unnest(job.message_ids) from trunkline.worker_reports, unnest(jobs) as job)`);
}

async function addTraffic(
  { pool }: TestDatabase,
  queueName: string,
  sent: number,
  handled: number,
  seconds = 0,
): Promise<void> {
  await pool.query(
    `select from trunkline.send_message_batch($1, array(
      select json_build_object('order', id) from generate_series(1, $2::integer) as id
    ))`,
    [queueName, sent],
  );
  if (handled > 0) {
    const { rows } = await pool.query(
      'select array_agg(receipt_handle) as handles from trunkline.receive_message($1, $2)',
      [queueName, handled],
    );
    await pool.query(
      `update trunkline.messages set received_at = received_at - make_interval(secs => $2 * (0.7 + id % 10 / 10.0))
      where queue_id = (select id from trunkline.queues where name = $1) and received_at > now() - interval '30 seconds'`,
      [queueName, seconds],
    );
    await pool.query('select trunkline.delete_message($1, unnest($2::text[]))', [
      queueName,
      rows[0].handles,
    ]);
  }
}

async function addDeadLetters(
  db: TestDatabase,
  queueName: string,
  count: number,
  error: string,
): Promise<void> {
  await addTraffic(db, queueName, count, 0);
  await db.pool.query(
    'select trunkline.dead_letter_message($1, receipt_handle, $3) from trunkline.receive_message($1, $2)',
    [queueName, count, error],
  );
}

/** The first payment has no currency, and fails three times. */
async function addStuckGroup({ trunkline }: TestDatabase): Promise<void> {
  const queueName = 'payments.fifo';
  const entries = [17, 17, 17, 17, 23, 23, 42, 58, 58, 58, 71].map((customer, index) => ({
    messageBody: JSON.stringify({
      order: 100_123 + index,
      customer,
      amount: 2_500,
      currency: index === 0 ? null : 'EUR',
    }),
    messageAttributes: { source: 'checkout' },
    messageGroupId: `customer-${customer}`,
    messageDeduplicationId: `payment-${index}`,
  }));
  await trunkline.sendMessageBatch({ queueName, entries: entries.slice(0, 1) });
  for (const retryInSeconds of [0, 0, 900]) {
    for (const { receiptHandle } of await trunkline.receiveMessages({ queueName })) {
      const error = 'Order 100123 has no currency';
      await trunkline.failMessage({ queueName, receiptHandle, error, retryInSeconds });
    }
  }
  await trunkline.sendMessageBatch({ queueName, entries: entries.slice(1) });
}
