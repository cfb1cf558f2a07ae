import { randomInt, randomUUID } from 'node:crypto';
import { describe, expect, it, vi } from 'vitest';
import { jobHarness } from '../../client/jobs/job-harness.ts';
import { foldAllCountDeltas, reapQueueTombstones } from '../../support/background-work.ts';
import { commandsFor } from '../../support/command.ts';
import { useDatabase } from '../../support/database.ts';
import { type Connection, openParty, openSessionAs } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { rowsWith } from '../../support/stored-text.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;
const { trunkline, deploy, start, failNext } = jobHarness(database);

const withHook = { attempts: 1, onFailed() {} };

const run = async (call: string, ...values: unknown[]) =>
  (await pool.query(`select trunkline.${call}`, values)).rows;

const erase = async (connection: Connection, filter: unknown, pattern?: string, isLocal = false) =>
  (
    await connection.query('select * from trunkline.erase_matching($1, $2, $3)', [
      JSON.stringify(filter),
      pattern,
      isLocal,
    ])
  ).rows;

function newCustomer() {
  const [customer, marker] = [randomInt(2 ** 40), randomUUID()];
  return { filter: { json: { customer } }, value: { customer, marker }, marker };
}

const deadLetterNext = (queue: string) =>
  run(`dead_letter_message($1, receipt_handle, 'no') from trunkline.receive_message($1)`, queue);

const schedule = (kind: 'queue' | 'topic', target: string, name: string, value: object) =>
  run(
    `create_schedule($1, ${kind}_name => $2, message_body => $3::text, cron => '0 0 1 1 *')`,
    name,
    target,
    JSON.stringify(value),
  );

it('erases backlogs, dead letters, notices, archives and schedules, and no neighbor', async () => {
  const deadLetterQueueName = 'all-dead';
  const job = await deploy({ ...withHook, deadLetterQueueName });
  const hook = `${job.name}-on-failed`;
  await run(`create_queue('all.fifo', '{"FifoQueue": true, "ContentBasedDeduplication": true}')`);
  await run(`create_topic('all'), trunkline.create_queue('all-copies')`);
  await run(`subscribe('all', 'all-copies')`);
  const [ada, bob] = [newCustomer(), newCustomer()];
  for (const [name, { value, marker }] of Object.entries({ bob, ada })) {
    await job.send(value, { key: marker });
    await failNext(job);
    await deadLetterNext(hook);
    await job.send(value);
    await failNext(job);
    await start({ name: hook });
    await job.cancel(await job.send(value));
    await job.send({ ...value, customer: String(value.customer) }, { key: marker });
    const { receiptHandle } = await start(job);
    await run('_store_job_progress($1, $2)', job.name, { [receiptHandle]: marker });
    await run(`send('all.fifo', $1::jsonb, message_group_id => 'shared')`, value);
    await run(`publish('all', $1::text)`, JSON.stringify(value));
    await schedule('queue', 'all-copies', `${name}-queue`, value);
    await schedule('topic', 'all', `${name}-topic`, value);
  }
  await run(`send('all.fifo', 'last', message_group_id => 'shared')`);
  const neighbors = await rowsWith(pool, bob.marker);

  const erased = await trunkline.eraseMatching({ filter: ada.filter });
  expect(new Set(erased)).toEqual(
    new Set([
      { queueName: 'all-copies', messageCount: 1, scheduleNames: ['ada-queue'] },
      { queueName: 'all.fifo', messageCount: 1, scheduleNames: [] },
      { queueName: job.name, messageCount: 2, scheduleNames: [] },
      { queueName: hook, messageCount: 1, scheduleNames: [] },
      { queueName: deadLetterQueueName, messageCount: 2, scheduleNames: [] },
      { queueName: 'failed-jobs', messageCount: 1, scheduleNames: [] },
      { queueName: null, messageCount: 0, scheduleNames: ['ada-topic'] },
    ]),
  );
  expect(await rowsWith(pool, ada.marker)).toEqual([]);
  expect(await rowsWith(pool, bob.marker)).toEqual(neighbors);
  expect(await job.counts()).toMatchObject({ running: 1, dead_lettered: 2, archived: 1 });
  expect(await run(`receive_message('all.fifo', 10)`)).toHaveLength(2);
  expect(await trunkline.eraseMatching({ filter: ada.filter })).toEqual([]);
  await run(`delete_schedule('bob-topic')`);
});

it('joins the transaction of its caller', async () => {
  const [queue, { filter, value, marker }] = [await createQueue(pool), newCustomer()];
  await run('send($1, $2::jsonb)', queue, value);
  const application = await openParty(database);
  await application.begin();
  expect(await trunkline.eraseMatching({ filter }, application.client)).toHaveLength(1);
  await application.rollback();
  expect(await rowsWith(pool, marker)).toHaveLength(1);
});

it('erases a group only in the queues of the pattern, even among shared dead letters', async () => {
  const options = { ...withHook, limits: { maxInFlightPerGroup: 5 } };
  const [job, other] = [await deploy(options), await deploy(options)];
  const [marker, neighbor] = [randomUUID(), randomUUID()];
  for (const [each, value] of [[job, marker] as const, [other, neighbor] as const]) {
    await each.send(value, { messageGroupId: '42' });
    await failNext(each);
    await each.schedule('42', { value, cron: '0 0 1 1 *' });
  }
  const neighbors = await rowsWith(pool, neighbor);
  await trunkline.eraseMatching({ filter: { group: '42' }, queuePattern: job.name });
  expect(await rowsWith(pool, marker)).toEqual([]);
  expect(await rowsWith(pool, neighbor)).toEqual(neighbors);
});

it('erases the notice of a job that matches by an error which the notice lacks', async () => {
  const queueName = 'errors-dead';
  const job = await deploy({ ...withHook, deadLetterQueueName: queueName });
  const [marker, error] = [randomUUID(), randomUUID()];
  await job.send(marker);
  await failNext(job);
  const { receiptHandle } = await start({ name: queueName });
  await trunkline.recordMessageError({ queueName, receiptHandle, error });
  await erase(pool, { text: error });
  expect(await rowsWith(pool, marker)).toEqual([]);
});

it.each(['any', 'its'])(
  'erases the notices and schedules of a deleted queue by %s name',
  async (name) => {
    const [job, { filter, value, marker }] = [await deploy(withHook), newCustomer()];
    await job.send(value);
    await failNext(job);
    await schedule('queue', job.name, job.name, value);
    await run('delete_queue($1)', job.name);
    await erase(pool, filter, name === 'its' ? job.name : undefined);
    expect(await rowsWith(pool, marker)).toEqual([]);
  },
);

it('erases the shared dead letters of a deleted queue whose name matches the pattern', async () => {
  const [marker, neighbor] = [randomUUID(), randomUUID()];
  const attributes = { RedrivePolicy: { deadLetterTargetArn: 'dropped', maxReceiveCount: 1 } };
  await run(`create_queue('dropped')`);
  for (const [queue, body] of [
    ['billing-old', marker],
    ['billing-new', marker],
    ['shipping', neighbor],
  ] as const) {
    await run('create_queue($1, $2::jsonb)', queue, attributes);
    await run(`send($1, $2::text, message_group_id => '42')`, queue, body);
    await deadLetterNext(queue);
  }
  await run(`delete_queue('billing-old')`);
  await erase(pool, { group: '42' }, 'billing-*');
  expect(await rowsWith(pool, marker)).toEqual([]);
  expect(await rowsWith(pool, neighbor)).toHaveLength(1);
});

describe('The dead letters of a deleted queue that no other queue leads to', () => {
  const policy = (deadLetterTargetArn: string) => ({
    RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 1 },
  });
  const createWithMessage = async (queue: string, target: string, body: object) => {
    await run('create_queue($1)', target);
    await run('create_queue($1, $2::jsonb)', queue, policy(target));
    await run('send($1, $2::jsonb)', queue, body);
  };

  it.each(['folded', 'unfolded'])(
    'are erased, also from an archive and behind other dead-letter queues, if %s',
    async (state) => {
      const [{ filter, value, marker }, neighbor] = [newCustomer(), randomUUID()];
      const [kept, archived, first, deleted, last] = [
        'kept',
        'archived',
        'first',
        'deleted',
        'last',
      ].map((name) => `${name}-${state}`) as [string, string, string, string, string];
      await createWithMessage(`warehouse-${state}`, last, { ...filter.json, neighbor });
      for (const name of [kept, archived, first, deleted]) {
        await createWithMessage(`shop-${name}`, name, value);
        await deadLetterNext(`shop-${name}`);
      }
      for (const name of [first, deleted]) {
        await run('set_queue_attributes($1, $2::jsonb)', name, policy(last));
        await deadLetterNext(name);
      }
      await deadLetterNext(`warehouse-${state}`);
      await run('set_archive_retention($1, 3600)', archived);
      await run('delete_message($1, receipt_handle) from trunkline.receive_message($1)', archived);
      await run('purge_queue($1)', archived);
      await run(
        `delete_queue(name) from trunkline.queues where name ~ '^(shop|warehouse|deleted)-'`,
      );
      if (state === 'folded') {
        await foldAllCountDeltas(pool);
      }

      expect(await erase(pool, filter, `shop-*-${state}`)).toMatchObject(
        [archived, kept, last].map((name) => ({ queue_name: name })),
      );
      expect(await rowsWith(pool, marker)).toEqual([]);
      expect(await rowsWith(pool, neighbor)).toHaveLength(1);
      expect(await erase(pool, filter, `shop-*-${state}`)).toEqual([]);
    },
  );

  it('are erased by the pattern of a queue whose dead-letter queue it was', async () => {
    const { filter, value, marker } = newCustomer();
    await createWithMessage('start', 'middle', value);
    await run(
      `create_queue('end'), trunkline.set_queue_attributes('middle', $1::jsonb)`,
      policy('end'),
    );
    await deadLetterNext('start');
    await deadLetterNext('middle');
    await run(`delete_queue('middle')`);
    await erase(pool, filter, 'start');
    expect(await rowsWith(pool, marker)).toEqual([]);
  });

  it('lead to the notices of a deleted job, even once they are gone', async () => {
    const { filter, value, marker } = newCustomer();
    const job = await deploy({ ...withHook, deadLetterQueueName: 'cleared' });
    await job.send(value);
    await failNext(job);
    await run(`purge_queue('cleared'), trunkline.delete_queue($1)`, job.name);
    await foldAllCountDeltas(pool);
    await expect.poll(() => reapQueueTombstones(pool, 1000), { interval: 1 }).toBe(0);
    expect(await erase(pool, filter, job.name)).toMatchObject([
      { queue_name: `${job.name}-on-failed` },
    ]);
    expect(await rowsWith(pool, marker)).toEqual([]);
  });

  it('do not count for a new queue of its name, whose pattern still erases them', async () => {
    const { filter, value, marker } = newCustomer();
    await createWithMessage('reborn', 'before-reborn', value);
    await deadLetterNext('reborn');
    await run(`delete_queue('reborn'), trunkline.create_queue('reborn')`);
    await foldAllCountDeltas(pool);
    const { rows } = await pool.query(
      `select dead_letters from trunkline.queue_backlog where queue_name = 'reborn'`,
    );
    expect(rows).toEqual([{ dead_letters: null }]);
    await erase(pool, filter, 'reborn');
    expect(await rowsWith(pool, marker)).toEqual([]);
  });

  it('are not searched for if it has never had any', async () => {
    await createWithMessage('healthy', 'unused', {});
    await run(`set_archive_retention('unused', 3600), trunkline.delete_queue('healthy')`);
    await foldAllCountDeltas(pool);
    await expect(erase(pool, { text: 'ada' }, 'healthy')).rejects.toMatchObject({ code: 'TQ001' });
  });
});

describe('A text that is only part of a word', () => {
  it('erases nothing until match says what is meant', async () => {
    const [job, domain] = [await deploy(withHook), randomUUID()];
    const [text, neighbor] = [`ada@${domain}`, `nada@${domain}`];
    for (const to of [text, neighbor]) {
      await job.send({ to });
      await failNext(job);
      await schedule('queue', job.name, to.replace('@', '-'), { to });
    }
    const [everything, neighbors] = [await rowsWith(pool, text), await rowsWith(pool, neighbor)];
    await expect(trunkline.eraseMatching({ filter: { text, match: undefined } })).rejects.toThrow(
      /schedule has the text only inside a longer word.*match to "words"/s,
    );
    expect(await rowsWith(pool, text)).toEqual(everything);
    await trunkline.eraseMatching({ filter: { text, match: 'words' } });
    expect(await rowsWith(pool, text)).toEqual(neighbors);
    await trunkline.eraseMatching({ filter: { text, match: 'parts' } });
    expect(await rowsWith(pool, text)).toEqual([]);
  });

  it('needs --match in the command', async () => {
    const queue = await createQueue(pool);
    await run(`send_message_batch($1, '{ada,nada,canada}'::text[])`, queue);
    const command = (...words: string[]) =>
      commandsFor(database).run(['erase', queue, '--search', 'ada', '--yes', ...words]);
    expect(await command()).toMatchObject({
      exitCode: 1,
      errors: expect.stringContaining('Set --match to "words"'),
    });
    expect((await command('--match', 'words')).output).toBe('1 message erased.\n');
    expect((await command('--match', 'parts')).output).toBe('2 messages erased.\n');
  });

  it.each([
    {
      text: 'ada@example.com',
      words: [
        'Write to ada@example.com.',
        "to = 'ada@example.com'",
        'nada@example.com, ada@example.com',
        '“ada@example.com”',
        '请联系ada@example.com。',
        '{"text":"Hello\\nada@example.com"}',
        '{"to":"\\u003cada\\u0040example.com\\u003e \\u0000\\ud83d"}',
        JSON.stringify({ inner: JSON.stringify('Hello\nada@example.com') }),
        JSON.stringify({ inner: '"\\u201cada@example.com\\u201d"' }),
      ],
      parts: [
        'nada@example.com',
        'reset-ada@example.com',
        "d'ada@example.com",
        'éada@example.com',
        'ada@example.com.au',
        '{"to":"nada\\u0040example.com"}',
        '{"to":"\\u00e9ada@example.com"}',
      ],
    },
    { text: 'nada', words: ['CORP\\nada', 'order-nada'], parts: ['["Hello\\nada"]'] },
    { text: 'Zoë (1', words: ['["Zo\\u00eb (1)"]'], parts: ['["Zo\\u00eb (12)"]'] },
    { text: '42', words: ['/login?next=%2Fusers%2F42'], parts: ['/login?next=%2Fusers%2F142'] },
    { text: '张三', words: ['张三。'], parts: ['张三丰'] },
  ])('is told from the whole $text, also in an envelope', async ({ text, words, parts }) => {
    const [queue, topic] = [await createQueue(pool), randomUUID()];
    await run('create_topic($1), trunkline.subscribe($1, $2)', topic, queue);
    const store = (bodies: string[]) =>
      run(
        'send($1, body) from unnest($3::text[]) as body, trunkline.publish($2, body)',
        queue,
        topic,
        bodies,
      );
    await store(words);
    expect(await erase(pool, { text }, queue)).toMatchObject([
      { message_count: `${2 * words.length}` },
    ]);
    await store(parts);
    await expect(erase(pool, { text }, queue)).rejects.toMatchObject({ code: 'TQ012' });
    expect(await erase(pool, { text, match: 'words' }, queue)).toEqual([]);
    expect(await erase(pool, { text, match: 'parts' }, queue)).toMatchObject([
      { message_count: `${2 * parts.length}` },
    ]);
  });
});

it.each<[unknown, string | undefined, string]>([
  [null, undefined, 'TQ012'],
  [{}, '*', 'TQ012'],
  [{ text: 'a', group: null }, '*', 'TQ012'],
  [{ text: 'a', state: 'visible' }, '*', 'TQ012'],
  [{ text: 'a', match: 'word' }, '*', 'TQ012'],
  [{ match: 'parts' }, '*', 'TQ012'],
  [{ json: {} }, '*', 'TQ012'],
  [{ group: '42' }, undefined, 'TQ012'],
  [{ text: 'a' }, '', 'TQ012'],
  [{ text: 'a' }, '%', 'TQ012'],
  [{ text: 'a' }, 'mistyped*', 'TQ001'],
])('refuses the filter %j with the pattern %j', async (filter, pattern, code) => {
  await expect(erase(pool, filter, pattern)).rejects.toMatchObject({ code });
});

it('refuses a condition that is undefined', async () => {
  const filter = { text: 'tenant', json: undefined };
  await expect(trunkline.eraseMatching({ filter })).rejects.toThrow(/json/);
});

describe('An erasure that cannot be complete', () => {
  it('raises for each missing privilege, whether or not anything matches there', async () => {
    const role = await temporaryRole(pool);
    await run(`create_queue('rights-dead')`);
    await run(`create_queue('rights', $1::jsonb)`, {
      RedrivePolicy: { deadLetterTargetArn: 'rights-dead', maxReceiveCount: 1 },
    });
    await run(`grant_queues($1, 'rights', '{manage,peek}')`, role);
    const session = await openSessionAs(database, role);
    const { filter } = newCustomer();
    for (const privilege of ['manage', 'peek']) {
      await run(`grant_queues($1, 'rights-dead', array[$2])`, role, privilege);
      await expect(erase(session, filter, 'rights')).rejects.toMatchObject({ code: '42501' });
      await run(`revoke_queues($1, 'rights-dead')`, role);
    }
    await run(`grant_queues($1, 'rights-dead', '{manage,peek}')`, role);
    expect(await erase(session, filter, 'rights')).toEqual([]);
    await expect(erase(session, filter)).rejects.toMatchObject({ code: '42501' });
  });

  it("raises for a topic's schedule that the role may not delete", async () => {
    const [role, { filter, value }] = [await temporaryRole(pool), newCustomer()];
    await run(`create_topic('guarded'), trunkline.grant_queues($1, '*', '{manage,peek}')`, role);
    await schedule('topic', 'guarded', 'guarded', value);
    const session = await openSessionAs(database, role);
    await expect(erase(session, filter)).rejects.toMatchObject({ code: '42501' });
    await run(`grant_topics($1, 'guarded', '{manage}')`, role);
    expect(await erase(session, filter)).toMatchObject([{ schedule_names: ['guarded'] }]);
  });

  it.each(['messages', 'schedules'])('raises for a lasting lock in %s', async (table) => {
    const [queue, { filter, value, marker }] = [await createQueue(pool), newCustomer()];
    await run('send($1, $2::jsonb)', queue, value);
    await schedule('queue', queue, queue, value);
    const holder = await openParty(database);
    await holder.begin();
    await holder.client.query(`select from trunkline.${table} where body ~ $1 for update`, [
      marker,
    ]);
    await expect(erase(pool, filter, queue)).rejects.toMatchObject({ code: '55P03' });
    expect(await rowsWith(pool, marker)).toHaveLength(2);
  });

  it('raises for a queue in another database, and for a match on its way there', async () => {
    const [queue, sent, waiting] = [await createQueue(pool), newCustomer(), newCustomer()];
    const forward = (to: string | null) =>
      pool.query('update trunkline.queues set forwards_to = $2 where name = $1', [queue, to]);
    await run('send($1, $2::jsonb)', queue, sent.value);
    await run('send($1, $2::jsonb)', queue, waiting.value);
    await forward('other');
    try {
      await run(
        `_next_transfer(id, null, false, 1, '1 minute') from trunkline.queues where name = $1`,
        queue,
      );
      await expect(erase(pool, waiting.filter)).rejects.toMatchObject({ code: 'TQ015' });
      await trunkline.eraseMatching({ filter: waiting.filter, thisDatabaseOnly: true });
      expect(await rowsWith(pool, waiting.marker)).toEqual([]);
      await expect(erase(pool, sent.filter, '*', true)).rejects.toMatchObject({ code: '55P03' });
      expect(await erase(pool, sent.filter, 'elsewhere', true)).toEqual([]);
    } finally {
      await forward(null);
    }
  });

  it.each(['repeatable read', 'serializable'])(
    'raises under %s if a match has moved since the snapshot',
    async (level) => {
      const [job, { filter, value, marker }] = [await deploy(withHook), newCustomer()];
      await job.send(value);
      const { client } = await openParty(database);
      await client.query(`begin isolation level ${level}; select 1`);
      await failNext(job);
      await expect(erase(client, filter)).rejects.toMatchObject({ code: '40001' });
      await client.query(`rollback; begin isolation level ${level}`);
      await erase(client, filter);
      await client.query('commit');
      expect(await rowsWith(pool, marker)).toEqual([]);
    },
  );
});

it.each(['', '.fifo'])('loses no race with workers and redrives in a job%s', async (suffix) => {
  const deadLetterQueueName = `${randomUUID()}${suffix}`;
  const job = await deploy({ ...withHook, deadLetterQueueName }, suffix);
  let isRacing = true;
  const repeat = async (call: string, queue: string) => {
    while (isRacing) {
      await run(call, queue);
    }
  };
  const racing = Promise.all([
    repeat('fail_message($1, receipt_handle, body) from trunkline.receive_message($1)', job.name),
    repeat(
      'redrive_messages($1, array(select message_id from trunkline.queue_messages where queue_name = $1))',
      deadLetterQueueName,
    ),
  ]);
  try {
    for (let round = 0; round < 3; round += 1) {
      const { filter, value, marker } = newCustomer();
      await job.sendBatch(Array(5).fill(value), { messageGroupId: 'shared' });
      // It may give up on a lock, but it must never return while a job remains.
      await vi.waitFor(() => erase(pool, filter, job.name), 30_000);
      expect(await rowsWith(pool, marker)).toEqual([]);
    }
  } finally {
    isRacing = false;
    await racing;
  }
});
