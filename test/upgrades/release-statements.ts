import { randomUUID } from 'node:crypto';
import type { SQS } from '@aws-sdk/client-sqs';
import { Client, type ClientBase, type Pool } from 'pg';
import { expect } from 'vitest';
import { mapDatabases, onlyDatabase } from '../../src/config/database-settings.ts';
import {
  forwardMessagesService,
  queuesToForward,
} from '../../src/engine/maintenance/forward-messages.ts';
import { ReconcileService } from '../../src/engine/maintenance/reconcile.ts';
import { MessageStatements } from '../../src/engine/messages/message-statements.ts';
import { waitForDetour } from '../../src/engine/messages/moving-queue.ts';
import { createQueueDatabase } from '../../src/engine/queue-database.ts';
import { Databases } from '../../src/engine/routing/databases.ts';
import type { Place } from '../../src/engine/routing/places.ts';
import { perform } from '../../src/engine/routing/steps.ts';
import { isQueueGone } from '../../src/postgres/statements/sqlstate.ts';
import { StatementRunner } from '../../src/postgres/statements/statement.ts';
import { typedDatabase } from '../../src/postgres/statements/typed-database.ts';
import type { AccessKeyStore } from '../../src/postgres/stores/access-key-store.ts';
import { QueueStore } from '../../src/postgres/stores/queue-store.ts';
import { defaults } from '../../src/sqs/defaults.ts';
import type { Call } from '../admin/console/console-port.ts';
import { jsonClient } from '../support/clients.ts';
import { requireDefined } from '../support/values.ts';
import { libraryStatements } from './library-statements.ts';

/** Notes what servers of this process say to the schema `trunkline`, from now on until it is stopped. */
export class StatementRecorder {
  readonly texts = new Set<string>();
  readonly #query = Client.prototype.query;

  constructor() {
    const { texts } = this;
    const query = this.#query;
    Client.prototype.query = function record(this: Client, ...parameters: unknown[]) {
      const [statement] = parameters;
      const text =
        typeof statement === 'object' && statement !== null && 'text' in statement
          ? String(statement.text)
          : String(statement);
      if (/"?trunkline"?\./.test(text)) {
        // PostgreSQL describes one statement at a time.
        texts.add(text.replace(/^(set local [^;]+;\s*)+/, ''));
      }
      return Reflect.apply(query, this, parameters);
    } as typeof query;
  }

  stop(): void {
    Client.prototype.query = this.#query;
  }
}

async function exerciseMoveTasks(sqs: SQS, QueueUrl: string | undefined): Promise<void> {
  const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['QueueArn'] });
  const SourceArn = Attributes?.['QueueArn'];
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: SourceArn, maxReceiveCount: 1 });
  await sqs.setQueueAttributes({ QueueUrl, Attributes: { RedrivePolicy } });
  const { TaskHandle } = await sqs.startMessageMoveTask({ SourceArn });
  await sqs.listMessageMoveTasks({ SourceArn });
  // It may have ended.
  await sqs.cancelMessageMoveTask({ TaskHandle }).catch(() => {});
}

/** Has a server do everything once that it says to the database for requests. */
export async function exerciseServer(url: string): Promise<void> {
  const sqs = jsonClient(url);
  await fetch(`${url}/health`);
  for (const isFifo of [false, true]) {
    const QueueName = `exercise${isFifo ? '.fifo' : ''}`;
    const group = isFifo ? { MessageGroupId: 'g' } : {};
    const { QueueUrl } = await sqs.createQueue({
      QueueName,
      Attributes: isFifo ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {},
    });
    const receive = async () => {
      const { Messages = [] } = await sqs.receiveMessage({ QueueUrl });
      return { QueueUrl, ReceiptHandle: Messages[0]?.ReceiptHandle };
    };
    await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 1 });
    await sqs.sendMessage({ QueueUrl, MessageBody: 'a', ...group });
    await sqs.changeMessageVisibility({ ...(await receive()), VisibilityTimeout: 0 });
    await sqs.deleteMessage(await receive());
    await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] });
    await sqs.setQueueAttributes({ QueueUrl, Attributes: { DelaySeconds: '1' } });
    await sqs.tagQueue({ QueueUrl, Tags: { a: '1' } });
    await sqs.untagQueue({ QueueUrl, TagKeys: ['a'] });
    await sqs.listQueueTags({ QueueUrl });
    await sqs.listDeadLetterSourceQueues({ QueueUrl });
    const permission = { QueueUrl, Label: 'a' };
    const others = { AWSAccountIds: ['111122223333'], Actions: ['SendMessage'] };
    await sqs.addPermission({ ...permission, ...others });
    await sqs.removePermission(permission);
    if (!isFifo) {
      await exerciseMoveTasks(sqs, QueueUrl);
    }
  }
  const { NextToken } = await sqs.listQueues({ MaxResults: 1 });
  await sqs.listQueues({ MaxResults: 1, NextToken });
  for (const QueueUrl of ['exercise', 'exercise.fifo']) {
    await sqs.purgeQueue({ QueueUrl });
    await sqs.deleteQueue({ QueueUrl });
  }
  sqs.destroy();
}

/** Does everything once that servers and `trunkline keys` do with access keys. */
export async function exerciseAccessKeys(keys: AccessKeyStore): Promise<void> {
  const accessKeyId = 'TRNKEXERCISE';
  const encryptedSecret = Buffer.from('');
  await keys.create({
    accessKeyId,
    accountId: '000000000000',
    userName: 'ann',
    encryptedSecret,
    policy: '{"Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}',
  });
  await keys.hasAny();
  await keys.find(accessKeyId);
  await keys.list();
  await keys.noteUse(accessKeyId);
  await keys.change(accessKeyId, { isEnabled: true });
  await keys.replaceSecret(accessKeyId, encryptedSecret);
  await keys.delete(accessKeyId, true);
}

/** Does everything once that servers do only with several databases. Here both are the same. */
export async function exerciseDatabases(pool: Pool): Promise<void> {
  const pools = { requests: pool, polling: pool, maintenance: pool };
  const settings = [onlyDatabase, { ...onlyDatabase, name: 'other' }] as const;
  const databases = new Databases(
    mapDatabases(settings, (one) => createQueueDatabase(one, pools, { ...defaults, warn() {} })),
  );
  const address = { accountId: '000000000000', name: 'exercise-databases' };
  await databases.createQueue(address, { attributes: {}, tags: {}, cooldownSeconds: 0 });
  await databases.reserveNames(databases.main);
  const queue = await databases.findQueue(address);
  await databases.deleteQueue(requireDefined(queue));
}

/**
 * What SQL users rely on, as statements: every public function with all arguments, by name and by position, and with
 * as few as possible, with each type that an argument may have; and the views.
 */
async function readPublicStatements(client: ClientBase): Promise<string[]> {
  const { rows } = await client.query<{ text: string }>(
    `select format(
        case function.prokind when 'p' then 'call %s(%s)' else 'select * from %s(%s)' end,
        function.oid::regproc,
        (
          select string_agg(
            case when form.is_named then format('%I => ', argument.name) else '' end
              || format(
                'null::%s',
                case format_type(argument.type, null)
                  when 'anycompatible' then taken.type
                  when 'anycompatiblearray' then taken.type || '[]'
                  else format_type(argument.type, null)
                end
              ), ', '
            order by argument.position
          )
          from unnest(function.proargnames, function.proargtypes::oid[])
            with ordinality as argument (name, type, position)
          where argument.position <= function.pronargs - form.omitted_count
        )
      ) as text
    from pg_proc as function
    cross join lateral (
      values (true, 0), (false, 0), (true, function.pronargdefaults)
    ) as form (is_named, omitted_count)
    -- What an argument may be that is not of one type; without such arguments the union leaves one of the three.
    cross join (values ('text'), ('json'), ('jsonb')) as taken (type)
    where function.pronamespace = 'trunkline'::regnamespace
      and not starts_with(function.proname, '_')
    union
    select format(
      'select %s from %s',
      string_agg(format('%I', attribute.attname), ', ' order by attribute.attnum),
      relation.oid::regclass
    )
    from pg_class as relation
    join pg_attribute as attribute on attribute.attrelid = relation.oid
    where relation.relnamespace = 'trunkline'::regnamespace and relation.relkind = 'v'
      and not starts_with(relation.relname, '_')
    group by relation.oid
    order by text`,
  );
  return rows.map(({ text }) => text);
}

/** Everything that servers, the library and SQL users of this version say to the schema. */
export async function collectStatements(
  client: ClientBase,
  serverStatements: Iterable<string>,
): Promise<string[]> {
  const all = [...serverStatements, ...libraryStatements, ...(await readPublicStatements(client))];
  return [...new Set(all)].sort();
}

/** Looks at a queue of each type, and at what is in it. */
export async function exerciseConsole(call: Call): Promise<void> {
  for (const QueueName of ['seen', 'seen.fifo']) {
    const Attributes = QueueName === 'seen' ? {} : { FifoQueue: 'true' };
    await call('actions/CreateQueue', { body: { QueueName, Attributes } });
    const id = randomUUID();
    for (const path of [
      '',
      '/history',
      '/groups',
      '/oldest-message',
      '/messages',
      '/messages?id=1',
      '/messages/1/stack-trace',
      '/messages/1/report',
      `/messages?id=${id}`,
      '/messages.ndjson',
      '/messages.ndjson?errors=true',
      '/messages.ndjson?state=visible',
      '/dead-letter-reasons',
      '/retry-reasons',
      '/events',
      ...['delete', 'purge', 'retention', 'archive-retention', 'remove-policy'].map(
        (change) => `/losses?change=${change}&seconds=60`,
      ),
    ]) {
      expect((await call(`queues/${QueueName}${path}`)).status).toBe(200);
    }
  }
  expect((await call('health')).status).toBe(200);
  const ids = ['1'];
  await call('actions/CreateQueue', { body: { QueueName: 'other' } });
  for (const [path, body] of [
    ['queues/seen/messages/delete', { ids }],
    ['queues/seen/messages/move', { ids, to: 'other' }],
    ['queues/seen/pause', {}],
    ['queues/seen/resume', {}],
    ['queues/seen/pause-group', { messageGroupId: 'group' }],
    ['queues/seen/paused-groups', undefined],
    ['queues/seen/resume-group', { messageGroupId: 'group' }],
    ['tenants/pause', { name: 'Acme Ltd', queueNames: ['seen.fifo'] }],
    ['tenants/backlogs', undefined],
    ['tenants/paused', undefined],
    ['tenants/queues', undefined],
    ['tenants/resume', { name: 'Acme Ltd', queueNames: ['seen.fifo'] }],
    ['workers', undefined],
    ['keys?key=key', undefined],
    ['queues/seen/messages?key=key', undefined],
    ['queues/seen/limits', { maxInFlight: 10 }],
    ['actions/SendMessage', { QueueUrl: 'seen', MessageBody: 'body' }],
    [
      'actions/SendMessage',
      {
        QueueUrl: 'seen.fifo',
        MessageBody: 'body',
        MessageGroupId: 'a',
        MessageDeduplicationId: 'a',
      },
    ],
    ['queues/seen/messages/expedite', { filter: {}, isDryRun: false }],
    ['queues/seen/messages/redrive', { filter: {}, to: 'other', isDryRun: true }],
    ['queues/seen/messages/redrive', { filter: {}, to: 'other', isDryRun: false }],
    ['queues/other/archive', { retentionSeconds: 600 }],
    ['queues/other/messages/discard', { filter: {}, isDryRun: false }],
    ['queues/other/messages/replay', { filter: {}, isDryRun: false }],
  ] as const) {
    expect((await call(path, { body })).status).toBe(200);
  }
  const deadLetterTargetArn = (await call('queues/seen')).body.arn;
  const Attributes = { RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 1 }) };
  await call('actions/CreateQueue', { body: { QueueName: 'failing', Attributes } });
  const sent = await call('actions/SendMessage', {
    body: { QueueUrl: 'seen', MessageBody: 'body' },
  });
  expect((await call(`messages/${sent.body.MessageId}/details`)).body.stored).not.toBeNull();
  expect((await call('queues/failing')).body.deadLettersWaiting).toBe(1);
}

/**
 * What source code mentions of the schema: private functions that it calls, tables that it reads or writes.
 */
export async function findMentions(pool: Pool, source: string): Promise<string[]> {
  const { rows } = await pool.query<{ name: string }>(
    `select proname || '(' as name from pg_proc
    where pronamespace = 'trunkline'::regnamespace and starts_with(proname, '_') and prorettype <> 'trigger'::regtype
    union
    select format('%s.%s', relnamespace::regnamespace, relname) from pg_class
    where relnamespace = 'trunkline'::regnamespace and relkind in ('r', 'v')
    order by name`,
  );
  return rows.map(({ name }) => name).filter((name) => source.includes(name));
}

/** Does everything once that servers do about forwarding queues. */
export async function exerciseForwarding(pool: Pool): Promise<void> {
  const statements = new StatementRunner(pool);
  const accountId = '000000000000';
  const store = new QueueStore(statements, typedDatabase(pool));
  const pools = { requests: pool, polling: pool, maintenance: pool };
  const databases = new Databases([
    createQueueDatabase(onlyDatabase, pools, { ...defaults, warn() {} }),
  ]);
  await new ReconcileService(databases, () => {}).runOnce();
  await pool.query(`select trunkline.create_queue('moved'), trunkline.send_message('moved', 'a')`);
  await pool.query(`update trunkline.queues set moves_to = 'main' where name = 'moved'`);
  // One database plays both sides, which is enough to record the statements.
  for (const kind of [
    'set route',
    'give up',
    'hand over',
    'copy deduplication ids',
    'end move',
    'forget move',
    'end detour',
    'cancel move',
    'stop relay',
    'remove route',
  ] as const) {
    const address = { accountId, name: 'moved' };
    const { id, version } = requireDefined(await store.findQueue(address, { orForwarding: true }));
    const place: Place = { database: 'main', role: 'route', forwardsTo: 'main', id, version };
    for (const one of [
      { ...place, move: 'draining', version: '0' } as const,
      ...(kind === 'set route' ? [] : [place]),
    ]) {
      await perform(databases, address, { kind, place: one, home: place, target: place });
    }
  }
  await pool.query(
    `select trunkline.create_queue('sent-to'), trunkline.send_message('sent-to', 'a')`,
  );
  await pool.query(`update trunkline.queues set forwards_to = 'other' where name = 'sent-to'`);
  const service = forwardMessagesService({
    source: statements,
    findQueues: queuesToForward(statements),
    sourceName: 'one',
    target: statements,
    targetName: 'other',
    onMessages: () => {},
  });
  await service.runOnce();
  await pool.query(`update trunkline.queues set forwards_to = 'third' where name = 'sent-to'`);
  await service.runOnce();
  await pool.query(`select trunkline.create_queue('moved-here')`);
  const queue = await store.findQueue({ accountId, name: 'moved-here' });
  await waitForDetour(statements, requireDefined(queue), []);
  // The statement for the old place of a FIFO queue is recorded although this queue refuses it.
  await new MessageStatements(statements, defaults.inFlightLimits)
    .sendFifo({ ...requireDefined(queue), isForwarding: true }, [])
    .catch((error: unknown) => isQueueGone(error) || Promise.reject(error));
  await store.setLimits(requireDefined(queue), { maxInFlight: 1, maxPerSecond: 1 });
}
