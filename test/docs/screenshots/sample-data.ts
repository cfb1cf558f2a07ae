import type { TestDatabase, TestDatabaseOptions } from '../../../src/testing/index.ts';

/** A small shop with an hour of traffic, which takes seconds because time is skipped. */

const deadLettersTo = (deadLetterTargetArn: string) => ({
  attributes: { RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 } },
});

export const declarations: TestDatabaseOptions['declarations'] = {
  queues: {
    emails: deadLettersTo('emails-failed'),
    'emails-failed': {},
    invoices: deadLettersTo('invoices-failed'),
    'invoices-failed': {},
    'payments.fifo': deadLettersTo('payments-failed.fifo'),
    'payments-failed.fifo': {},
    'search-index': {},
    thumbnails: {},
    webhooks: {},
  },
  topics: { purchases: { subscriptions: ['emails', 'invoices'] } },
  schedules: {
    nightly: { queueName: 'invoices', cron: '0 3 * * *', messageBody: 'Close the day' },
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

export async function addSampleData(db: TestDatabase): Promise<void> {
  for (let minute = 0; minute <= 60; minute += 1) {
    await db.advanceTime(60);
    for (const [queueName, inMinute] of Object.entries(traffic)) {
      await addTraffic(db, queueName, ...inMinute(minute));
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
    select trunkline.send_message('emails', 'reminder', 900) from generate_series(1, 14)`,
  );
}

async function addTraffic(
  { pool }: TestDatabase,
  queueName: string,
  sent: number,
  handled: number,
): Promise<void> {
  await pool.query(
    `select from trunkline.send_message_batch($1, array(
      select json_build_object('order', id) from generate_series(1, $2::integer) as id
    ))`,
    [queueName, sent],
  );
  if (handled > 0) {
    await pool.query(
      'select trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1, $2)',
      [queueName, handled],
    );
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
