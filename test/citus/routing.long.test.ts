import { resolve } from 'node:path';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { Consumer, DatabaseSource, Worker } from '../../src/client/index.ts';
import { createConsole } from '../../src/entries/console/index.ts';
import { createMetrics } from '../../src/entries/metrics/index.ts';
import { applyQueues, migrate } from '../../src/entries/migrate/index.ts';
import { staging } from '../sql/at-commit/staged-calls.ts';
import { jsonClient } from '../support/clients.ts';
import { commandsFor } from '../support/command.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { citusBin, count, openSession, query, useCluster } from './cluster.ts';
import { countPrepares, crashesIn, createOrders } from './commits.ts';
import { collectWarnings, openLibrary, spreadDatabase } from './spread.ts';

const send = (queue: string, body = 'a') => `select trunkline.send_message('${queue}', '${body}')`;

describe.runIf(citusBin)('A cluster', { timeout: 300_000 }, () => {
  const cluster = useCluster();
  const compiled = useCompiledServer();
  const { coordinator, workers } = cluster;
  const [first, second] = workers;
  const nodes = [coordinator, first, second];
  const { keepsOrder } = crashesIn(cluster);
  const { owner, application, administrator, command, createOn, homeOf, serve } = spreadDatabase(
    cluster,
    'app',
  );

  function mountConsole() {
    const handler = createConsole({
      databaseUrl: owner(),
      path: '/',
      authorize: () => ({ name: 'test', mayChange: false }),
    });
    onTestFinished(() => handler.close());
    return async (path: string) =>
      (await handler(new Request(`http://localhost/api/${path}`)))?.json();
  }

  beforeAll(async () => {
    await cluster.createDatabase('app');
    await cluster.addCitus('app');
    await migrate(owner(), { region: 'eu-west-1' });
    await query(
      owner(),
      'grant trunkline_messages, trunkline_admin to application',
      `select trunkline.create_queue('old')`,
      send('old'),
    );
    await migrate(owner(), { cluster: true });
    await query(owner(), ...createOrders);
    await createOn('node-1', 'one');
    await createOn('node-2', 'two');
  }, 300_000);

  it('keeps queues where they are, and creates them on the connected node unless told otherwise', async () => {
    const policy = { RedrivePolicy: { deadLetterTargetArn: 'two', maxReceiveCount: 3 } };
    await query(application(first), `select trunkline.create_queue('local')`);
    await createOn('node-1', 'source', policy);
    const queues = {
      declared: {},
      follower: { attributes: policy },
      tagged: { tags: { 'trunkline:database': 'node-1' } },
    };
    expect(await applyQueues(owner(), { queues }, { dryRun: true })).toHaveLength(3);
    expect(await homeOf('declared')).toBeUndefined();
    await applyQueues(owner(), { queues });
    const names = ['old', 'local', 'source', 'declared', 'follower', 'tagged'];
    expect(await Promise.all(names.map(homeOf))).toEqual([0, 1, 2, 0, 2, 1]);
    expect(await count(application(second), `trunkline.receive_message('old')`)).toBe(1);
    expect(await openLibrary(application(second)).listQueues()).toEqual(
      expect.arrayContaining(names),
    );
    await expect(createOn('node-9', 'lost')).rejects.toThrow(
      'The databases are main, node-1, node-2',
    );
  });

  it('creates a queue once if all nodes try at once, and frees its name when it is deleted', async () => {
    const create = `select trunkline.create_queue('raced') as is_new`;
    for (const node of nodes) {
      const results = await Promise.all(nodes.map((each) => query(application(each), create)));
      expect(results.flat().filter((row) => row.is_new)).toHaveLength(1);
      await query(application(node), `select trunkline.delete_queue('raced')`);
      expect(await homeOf('raced')).toBeUndefined();
    }
  });

  it('sends, receives and deletes from every node', async () => {
    const messageBody = `{"NULL": '\\ é 😀',\n$1 %s}`;
    for (const node of nodes) {
      const trunkline = openLibrary(`${application(node)}?options=-c%20DateStyle%3DGerman`);
      for (const queueName of ['old', 'one', 'two']) {
        const { messageId } = await trunkline.sendMessage({
          queueName,
          messageBody,
          messageAttributes: { n: 1 },
        });
        const [message] = await trunkline.receiveMessages({ queueName });
        expect(message).toMatchObject({
          messageId,
          body: messageBody,
          messageAttributes: { n: expect.anything() },
        });
        await trunkline.deleteMessage({ queueName, receiptHandle: String(message?.receiptHandle) });
        expect(await trunkline.getQueueAttributes({ queueName })).toMatchObject({
          ApproximateNumberOfMessages: '0',
          QueueArn: expect.stringContaining('eu-west-1'),
        });
      }
    }
  });

  it('routes send by the exact name, but refuses it in the RETURNING clause of a distributed table', async () => {
    await createOn('node-1', 'mail');
    await createOn('node-2', 'Mail');
    await query(
      owner(),
      `create collation nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false)`,
      `select trunkline.send(name collate nocase, name) from unnest('{mail, Mail}'::text[]) as name`,
    );
    for (const name of ['mail', 'Mail']) {
      const received = `select body from trunkline.receive_message('${name}', 10)`;
      expect(await query(application(), received)).toEqual([{ body: name }]);
    }
    await expect(
      query(
        application(),
        `insert into orders values ('a', 0) returning trunkline.send('mail', tenant)`,
      ),
    ).rejects.toMatchObject({ code: '0A000' });
  });

  it('follows rollbacks, and lets open transactions send side by side', async () => {
    await createOn('node-2', 'open');
    const session = await openSession(application());
    await session.query(
      `begin; ${send('open', 'kept')}; savepoint s; ${send('open', 'undone')}; rollback to s`,
    );
    await query(application(), send('open', 'other'), `begin; ${send('open', 'undone')}; rollback`);
    await session.query('commit');
    expect(
      await query(
        application(),
        `select body from trunkline.receive_message('open', 10) order by 1`,
      ),
    ).toEqual([{ body: 'kept' }, { body: 'other' }]);
  });

  it('stores a routed send_at_commit at the commit, so that it holds up no group before', async () => {
    await createOn('node-2', 'ledger.fifo', { FifoQueue: true });
    const stage = (body: string) => staging('ledger.fifo', body);
    const session = await openSession(application());
    await session.query(
      `begin; ${stage('2')} savepoint s; ${stage('undone')} rollback to s; ${stage('3')}`,
    );
    await query(application(first), stage('1'));
    await session.query('commit');
    expect(
      await query(application(), `select body from trunkline.receive_message('ledger.fifo', 10)`),
    ).toEqual([{ body: '1' }, { body: '2' }, { body: '3' }]);
  });

  it("takes the nodes in order at such a commit, and waits under the session's lock_timeout", async () => {
    await createOn('node-1', 'debits.fifo', { FifoQueue: true });
    await createOn('node-2', 'credits.fifo', { FifoQueue: true });
    const transfer = `begin; ${staging('credits.fifo', 'late')} ${staging('debits.fifo', 'late')} commit`;
    const gate = await openSession(application(first));
    await gate.query(`begin; ${staging('debits.fifo', 'held')} set constraints all immediate`);
    await expect(query(application(), `set lock_timeout = '1s'`, transfer)).rejects.toMatchObject({
      code: '55P03',
    });

    const waiting = query(application(), transfer);
    await expect
      .poll(() => count(application(first), 'pg_locks where not granted'), { timeout: 60_000 })
      .toBe(1);
    await query(application(second), staging('credits.fifo', 'early'));
    await Promise.all([gate.query('rollback'), waiting]);
    expect(
      await query(application(), `select body from trunkline.receive_message('credits.fifo', 10)`),
    ).toEqual([{ body: 'early' }, { body: 'late' }]);
  });

  it('commits a routed send in two phases, for the sake of ordinary tables, and a local one in one', async () => {
    expect(await countPrepares(application(), send('two'))).toBe(1);
    expect(await countPrepares(application(first), send('old'))).toBe(1);
    expect(await countPrepares(application(second), send('two'))).toBe(0);
  });

  it.each([
    ['coordinator', coordinator, coordinator, 'two', false],
    ["queue's node", coordinator, second, 'two', undefined],
    ['worker that sends to itself', second, second, 'two', false],
    ['worker that sends to the coordinator', second, second, 'old', false],
  ])(
    'keeps an order and its message together if the %s crashes',
    async (name, node, crashed, queue, expected) => {
      const body = name.replace(/\W/g, '');
      const isKept = await keepsOrder('app', { node, crashed, statement: send(queue, body) });
      const sent = await count(
        owner(queue === 'old' ? coordinator : second),
        `trunkline.messages where body = '${body}'`,
      );
      expect([isKept, sent]).toEqual([expected ?? isKept, Number(isKept)]);
    },
  );

  it('grants and revokes on every node, and lets no caller pose as another', async () => {
    await query(owner(), `create role guest login password 'secret'`);
    await query(application(second), `select trunkline.grant_queues('guest', 'one', '{send}')`);
    const asGuest = (...statements: string[]) =>
      Promise.all(
        nodes.map((node) =>
          query(node.url('app', 'guest'), ...statements).then(
            () => 'ok',
            ({ code }) => code,
          ),
        ),
      );
    const [allowed, denied] = ['ok', '42501'].map((outcome) => Array(3).fill(outcome));
    expect(await asGuest(send('one'))).toEqual(allowed);
    expect(await asGuest(`set trunkline.caller = 'owner'`, send('two'))).toEqual(denied);
    expect(
      await asGuest(
        `set citus.propagate_set_commands = 'local'`,
        'begin',
        send('one'),
        `set local trunkline.caller = 'owner'`,
        send('two'),
      ),
    ).toEqual(denied);
    expect(
      await query(owner(first), `select trunkline.revoke_queues('guest')::integer as revoked`),
    ).toEqual([{ revoked: 1 }]);
    expect(await asGuest(send('one'))).toEqual(denied);
    await query(owner(), 'grant trunkline_messages to guest');
    expect(await asGuest(send('two'))).toEqual(allowed);
    await query(owner(), 'revoke trunkline_messages from guest');
    expect(await asGuest(send('two'))).toEqual(denied);

    await query(
      owner(),
      'create role readers',
      'grant readers to guest',
      `select trunkline.grant_queues('readers', 'tw*', '{receive}')`,
      `select trunkline.grant_queues('readers', 'one', '{send}')`,
    );
    const consume = (queue: string) =>
      `select trunkline.delete_message('${queue}', receipt_handle) from trunkline.receive_message('${queue}')`;
    expect(await asGuest(consume('two'))).toEqual(allowed);
    expect(await asGuest('set role readers', consume('two'))).toEqual(allowed);
    expect(await asGuest(consume('one'))).toEqual(denied);
    expect(await asGuest(send('two'))).toEqual(denied);
    await query(owner(), `select trunkline.revoke_queues('readers')`);
  });

  it('authorizes a routed send by the roles of its home, and not for the namesake of a dropped role', async () => {
    const createRole = () => query(owner(), `create role clerk login password 'secret'`);
    const outcomes = (call: string) =>
      Promise.all(
        nodes.map((node) =>
          query(node.url('app', 'clerk'), `select ${call}`).then(
            () => 'ok',
            ({ code }) => code,
          ),
        ),
      );
    const [allowed, denied] = ['ok', '42501'].map((outcome) => Array(3).fill(outcome));
    await createOn('node-1', 'clerks');
    await createRole();
    await query(
      owner(),
      'create role clerks',
      `select trunkline.grant_queues('clerks', 'none')`,
      `select trunkline.grant_queues('clerk', 'clerks', '{send_indirect}')`,
      `create function public.announce() returns uuid language sql security definer
        as $$ select trunkline.send('clerks', 'a') $$`,
    );
    expect(await outcomes('public.announce()')).toEqual(allowed);
    expect(await outcomes(`trunkline.send('clerks', 'a')`)).toEqual(denied);
    await query(owner(), `select trunkline.grant_queues('clerk', 'clerks', '{send}')`);
    expect(await outcomes(`trunkline.send('clerks', 'a')`)).toEqual(allowed);

    for (const node of nodes) {
      await query(
        administrator(node),
        'set citus.enable_ddl_propagation = off',
        'drop owned by clerk',
      );
    }
    await query(owner(), 'drop role clerk');
    await createRole();
    await query(owner(), 'grant clerks to clerk');
    expect(await outcomes(`trunkline.send('clerks', 'a')`)).toEqual(denied);
  });

  it("keeps a superuser's refresh of a materialized view to its owner's queues", async () => {
    await query(owner(), `create role analyst login password 'secret'`);
    await query(owner(), `select trunkline.grant_queues('analyst', 'shown-*', '{peek}')`);
    for (const [index, node] of [coordinator, first].entries()) {
      const [shown, hidden] = [`shown-${index}`, `hidden-${index}`];
      await query(
        owner(node),
        `select trunkline.create_queue('${shown}'), trunkline.create_queue('${hidden}')`,
        send(shown),
        send(hidden),
      );
      const rows = await query(
        administrator(node),
        'set citus.enable_ddl_propagation = off',
        'create materialized view bodies as select queue_name, body from trunkline.queue_messages with no data',
        'alter materialized view bodies owner to analyst',
        'reset citus.enable_ddl_propagation',
        'refresh materialized view bodies',
        'table bodies',
      );
      expect(rows).toEqual([{ queue_name: shown, body: 'a' }]);
      await query(
        owner(node),
        `select trunkline.delete_queue('${shown}'), trunkline.delete_queue('${hidden}')`,
      );
    }
    await query(owner(), `select trunkline.revoke_queues('analyst')`);
  });

  it('joins the views of contents with distributed and reference tables', async () => {
    await query(
      owner(),
      'create table spread (name text)',
      'create table copied (name text)',
      `select create_distributed_table('spread', 'name'), create_reference_table('copied')`,
      `select trunkline.create_queue('joined')`,
      send('joined'),
    );
    for (const table of ['spread', 'copied']) {
      await query(owner(), `insert into ${table} values ('joined')`);
      const counts = [];
      for (const view of ['queue_messages', 'archived_messages', 'dead_letter_reasons']) {
        const rows = await query(
          owner(),
          `with shown as materialized (select queue_name from trunkline.${view})
          select name from ${table} join shown on queue_name = name`,
        );
        counts.push(rows.length);
      }
      expect(counts).toEqual([1, 0, 0]);
    }
    const updated = await query(
      owner(),
      `update copied set name = body from trunkline.queue_messages where queue_name = name returning name`,
    );
    expect(updated).toHaveLength(1);
    await query(owner(), 'drop table spread, copied', `select trunkline.delete_queue('joined')`);
  });

  it("charts a worker's queue from every node", async () => {
    await createOn('node-1', 'charted');
    await query(owner(first), send('charted'), 'select trunkline._sample_statistics()');
    for (const node of nodes) {
      const rows = await query(
        owner(node),
        `select visible from trunkline.backlog_history('charted', step => '5 minutes') where sent > 0`,
      );
      expect(rows).toEqual([{ visible: '1' }]);
      const objective = `select overdue, share_on_time from trunkline.queue_objective('charted', within => '0')`;
      expect(await query(owner(node), objective)).toEqual([{ overdue: '1', share_on_time: 0 }]);
    }
    await query(owner(), `select trunkline.delete_queue('charted')`);
  });

  it('records the real caller of a routed change', async () => {
    await query(
      `${application()}?application_name=shop`,
      `select trunkline.tag_queue('one', '{"a": "b"}')`,
    );
    expect(
      await query(
        owner(first),
        `select actor, login_role, application_name from trunkline.queue_events where queue_name = 'one' and action = 'tag_queue'`,
      ),
    ).toEqual([{ actor: 'application', login_role: 'application', application_name: 'shop' }]);
  });

  it('names the node for calls that are not routed, which then work through a forwarding queue', async () => {
    await createOn('node-2', 'far');
    await query(owner(), `select trunkline.create_topic('events')`);
    const advice = (from: string) =>
      new RegExp(`on node-2 \\(127.0.0.1:${second.port}\\).*queues forward far --from ${from}`);
    const calls = [
      ['main', `create_schedule('daily', 'far', message_body => 'a', cron => '0 3 * * *')`],
      ['main', `subscribe('events', 'far')`],
      [
        'node-1',
        `set_queue_attributes('one', '{"RedrivePolicy": {"deadLetterTargetArn": "far", "maxReceiveCount": 9}}')`,
      ],
    ] as const;
    for (const [from, call] of calls) {
      await expect(query(owner(), `select trunkline.${call}`)).rejects.toThrow(advice(from));
    }
    const request = `select * from trunkline.sqs_request('SendMessage', '{"QueueUrl": "far", "MessageBody": "a"}')`;
    expect(await query(owner(), request)).toMatchObject([
      { status: 400, body: expect.stringMatching(advice('main')) },
    ]);
    for (const [from, call] of calls) {
      await command(`queues forward far --from ${from}`);
      await query(owner(), `select trunkline.${call}`);
    }
    await serve();
    await query(owner(), request, `select trunkline.publish('events', 'b')`);
    await expect.poll(() => count(owner(), `trunkline.message_peek('far')`)).toBe(2);
    expect(
      await query(owner(), `select trunkline.list_dead_letter_source_queues('far') as name`),
    ).toEqual([{ name: 'one' }]);
  });

  it("uses the coordinator's topics and schedules on a worker, and gives their queue one row", async () => {
    const schedule = `select trunkline.create_schedule('daily', 'far', message_body => 'b', cron => '0 4 * * *')`;
    await query(
      owner(second),
      schedule,
      `select trunkline.create_topic('events')`,
      `select trunkline.publish('events', 'c')`,
    );
    expect(
      await count(
        owner(second),
        '(select name from trunkline.topics union select name from trunkline.schedules) as own',
      ),
    ).toBe(0);
    expect(
      await query(
        owner(),
        `select visible, forwards_to from trunkline.queue_backlog where queue_name = 'far'`,
      ),
    ).toEqual([{ visible: '3', forwards_to: null }]);
  });

  it("finds a worker's topic from the coordinator", async () => {
    const create = `select trunkline.create_topic('early') as is_new`;
    await query(owner(second), create);
    expect(await query(owner(), create)).toEqual([{ is_new: false }]);
  });

  it('spreads the queues of servers and commands over the workers, and lists each once', async () => {
    const { sqs } = await serve();
    const names = Array.from({ length: 10 }, (_, index) => `http-${index}`);
    await Promise.all(names.map((QueueName) => sqs.createQueue({ QueueName })));
    for (const QueueName of names) {
      const { QueueUrl } = await sqs.createQueue({ QueueName });
      const received = sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 });
      await query(application(), send(QueueName));
      expect((await received).Messages).toHaveLength(1);
    }
    expect(new Set(await Promise.all(names.map(homeOf)))).toEqual(new Set([1, 2]));
    expect(
      await count(owner(), `trunkline.queue_backlog where queue_name ~ '^http' and in_flight = 1`),
    ).toBe(10);
    expect((await command('queues')).match(/http-\d/g)?.sort()).toEqual(names);
    expect(await mountConsole()('queues?search=http')).toMatchObject({ totals: { queues: 10 } });
    const explicit = commandsFor({ TRUNKLINE_DATABASES: `only=${owner()}` });
    expect(await explicit.runText(['queues'])).not.toContain('http-');
    await sqs.deleteQueue({ QueueUrl: 'http-0' });
    expect(await homeOf('http-0')).toBeUndefined();
  });

  it('keeps jobs on the coordinator, and warns a Worker that is connected elsewhere', async () => {
    const warnings = collectWarnings(/queue double is connected/);
    const trunkline = openLibrary(application(first));
    const jobs = {
      double: trunkline
        .declareJob('double', { schema: z.number(), result: z.number() })
        .withHandler({ handler: ({ value }) => 2 * value }),
    };
    await migrate(owner(first), { jobs });
    expect([await homeOf('double'), await homeOf('failed-jobs')]).toEqual([0, 0]);
    const worker = new Worker(jobs);
    worker.start();
    onTestFinished(() => worker.stop());
    for (const value of [1, 2]) {
      const id = await jobs.double.send(value);
      expect(await jobs.double.wait(id, { timeoutMs: 60_000 })).toBe(2 * value);
    }
    expect(warnings()).toEqual([expect.stringContaining(`main (127.0.0.1:${coordinator.port})`)]);
    await expect.poll(() => count(owner(), 'trunkline.workers')).toBe(1);
    await jobs.double.schedule('key', { cron: '0 3 * * *', value: 1 });
    expect(await jobs.double.unschedule('key')).toBe(true);
    for (const name of ['double', 'failed-jobs']) {
      expect(await command(`queues move ${name} --to node-1`, 1)).toContain(
        'stays on the coordinator',
      );
    }
    expect(await command('queues spread --to node-1 --dry-run')).not.toMatch(/double|failed-jobs/);
    const misplaced = { one: trunkline.defineJob('one', { handler() {} }) };
    await expect(migrate(owner(), { jobs: misplaced })).rejects.toThrow(
      'queues move one --to main',
    );
  });

  it('takes receipt handles to the node that issued them', async () => {
    const trunkline = openLibrary(application());
    const queueName = 'handles';
    const take = async () => {
      await trunkline.sendMessage({ queueName, messageBody: 'a' });
      return String(
        (await trunkline.receiveMessages({ queueName, visibilityTimeout: 600 }))[0]?.receiptHandle,
      );
    };
    await createOn('node-1', queueName);
    const [single, before] = [await take(), await take()];
    await command('queues move handles --to node-2');
    const handles = `array['${before}', '${await take()}', '${single}']`;
    await trunkline.deleteMessage({ queueName, receiptHandle: single });
    expect(
      await query(
        application(second),
        `select trunkline.change_message_visibility_batch('handles', (${handles})[:2], array[60, 70])`,
        `select trunkline.delete_message_batch_or_ignore('handles', ${handles}) as deleted`,
      ),
    ).toEqual([{ deleted: [true, true, false] }]);
  });

  it('keeps the order of a FIFO queue that moves under a sender and a Consumer', async () => {
    await serve();
    const trunkline = openLibrary(application());
    const queueName = 'moved.fifo';
    await createOn('main', queueName, { FifoQueue: true, ContentBasedDeduplication: true });
    const handled: string[] = [];
    const consumer = new Consumer({
      source: new DatabaseSource(trunkline, queueName),
      handler: async ({ body }) => void handled.push(body),
    });
    consumer.start();
    onTestFinished(() => consumer.stop());
    const sent: string[] = [];
    for (const node of ['node-1', 'node-2', 'main']) {
      let isMoving = true;
      const moved = command(`queues move ${queueName} --to ${node}`).finally(() => {
        isMoving = false;
      });
      for (let after = 0; after < 20; after += Number(!isMoving)) {
        sent.push(String(sent.length));
        await trunkline.sendMessage({
          queueName,
          messageBody: String(sent.at(-1)),
          messageGroupId: 'group',
        });
      }
      await moved;
      await expect.poll(() => handled, { timeout: 90_000 }).toEqual(sent);
    }
  });

  it('reports a frozen node to a session that is already connected to it', async () => {
    const session = await openSession(owner());
    const problems = `select from trunkline.queue_problems where queue_name = 'one' and detail ~ 'node-1'`;
    expect((await session.query(problems)).rows).toHaveLength(0);
    onTestFinished(await first.freeze());
    expect((await session.query(problems)).rows).toHaveLength(1);
  });

  it('says that createMetrics covers one node', async () => {
    const warnings = collectWarnings(/createMetrics/);
    const metrics = createMetrics({ databaseUrl: owner() });
    onTestFinished(() => metrics.close());
    expect(await metrics.text()).toContain('"old"');
    expect(warnings()).toEqual([expect.stringContaining('only the queues on one node')]);
  });

  it('reports a node that is down, names it in what needs it, and serves the others', async () => {
    await query(
      administrator(),
      `create role reader login password 'secret' in role trunkline_report`,
    );
    const reader = await openSession(coordinator.url('app', 'reader'));
    await reader.query(
      'select count(*) from trunkline.queue_backlog; select count(*) from trunkline_citus.homes',
    );
    await first.crash();
    onTestFinished(() => first.start());
    const { rows } = await reader.query(
      `select severity, detail from trunkline.queue_problems where queue_name = 'one'`,
    );
    expect(rows).toEqual([
      { severity: 'problem', detail: expect.stringMatching(/node-1 .* is unavailable/) },
    ]);
    await expect(reader.query('select from trunkline.queue_backlog')).rejects.toThrow('node-1');
    await expect(query(owner(), `select trunkline.grant_queues('reader')`)).rejects.toThrow(
      'node-1',
    );
    expect(await count(owner(), `trunkline.queue_grants where role_name = 'reader'`)).toBe(0);
    await expect(createOn('node-2', 'unborn')).rejects.toThrow(`127.0.0.1:${first.port}`);
    expect(await command('migrate', 1)).toMatch(/^The migration failed on node-1/m);

    const server = await startServerProcess(compiled, {
      DATABASE_URL: owner(),
      TRUNKLINE_QUEUES_FILE: resolve(import.meta.dirname, '../upgrades/exercised-topics.yaml'),
    });
    const sqs = jsonClient(server.url);
    await query(application(), send('two'), send('old'));
    await query(application(second), send('two'), send('old'));
    expect((await sqs.receiveMessage({ QueueUrl: 'two' })).Messages).toHaveLength(1);
    expect((await sqs.listQueues({ QueueNamePrefix: 'one' })).QueueUrls).toHaveLength(1);
    await expect(sqs.createQueue({ QueueName: 'unborn' })).rejects.toThrow('node-1');
    expect(await mountConsole()('queues')).toMatchObject({ unavailableDatabases: ['node-1'] });
  });
});
