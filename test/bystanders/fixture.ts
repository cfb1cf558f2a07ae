import type { ClientBase } from 'pg';
import { call, type SqlReceived, send } from '../support/sql-api-calls.ts';
import { onlyItem, requireDefined } from '../support/values.ts';

/**
 * The fixture has five families of queues, topics and schedules, all built alike: the target, two neighbors in its
 * account, and two namesakes in other accounts. One of each pair comes before the target and one after it, both in
 * name and in time, so that a lookup that lacks a condition finds a bystander in whichever direction it reads.
 */

export const account = '111111111111';
export const namesakeAccounts = ['000000000000', '222222222222'] as const;

/** Every cluster has these roles, so the test need not create any. */
export const [role, otherRole] = ['pg_read_all_stats', 'pg_read_all_settings'];

export const rareCron = '0 0 29 2 *';

/** Each kind has its own statements for sends, receives and deletes. */
export const kinds = ['standard', 'limited', 'FIFO'] as const;

export type Kind = (typeof kinds)[number];

/** A family has a topic named like `queue`, an active schedule named like `queue`, and a paused one like `paused`. */
interface Names {
  kind: Kind;
  queue: string;
  /** The dead-letter queue of `queue`, whose move tasks have ended. */
  dead: string;
  paused: string;
  /** The dead-letter queue of `paused`, with a running move task. */
  moving: string;
  /** Only the bystanders have a queue, a topic and a schedule of this name. */
  unused: string;
}

export interface Target extends Names {
  /** The receipt handles of the messages `held/1` and `held/2`. */
  handles: [string, string];
  /** The IDs of the messages, by their bodies. */
  ids: Record<'held/1' | 'retrying/1' | 'archived/1' | 'dead/1', string>;
  /** The console selects a message by the ID of its row. */
  retryingRowId: string;
  taskHandle: string;
  /** The subscription of `queue` to its own topic. */
  subscriptionArn: string;
}

function namesOf(stem: string, kind: Kind): Names {
  const name = (part: string): string => `${stem}${part}${kind === 'FIFO' ? '.fifo' : ''}`;
  return {
    kind,
    queue: name(''),
    dead: name('-dead'),
    paused: name('-paused'),
    moving: name('-moving'),
    unused: name('-unused'),
  };
}

/** Leaves the session in the target's account. */
export async function createFixture(session: ClientBase, kind: Kind): Promise<Target> {
  const enter = (accountId: string) => session.query(`set trunkline.account_id = '${accountId}'`);
  const names = namesOf('orders', kind);
  const neighbors = [namesOf('order', kind), namesOf('orders2', kind)] as const;
  async function addBystanders(index: 0 | 1): Promise<void> {
    await enter(namesakeAccounts[index]);
    await createFamily(session, names);
    await anticipateCalls(session, names);
    if (index === 0) {
      // The console addresses a schedule by its queue too, which hides a wrong lookup among equal ones.
      await call(session, 'update_schedule', {
        schedule_name: names.queue,
        queue_name: names.dead,
      });
    }
    await enter(account);
    await createFamily(session, neighbors[index]);
    await anticipateCalls(session, neighbors[index]);
  }
  await addBystanders(0);
  const target = await createFamily(session, names);
  await addBystanders(1);

  // The target's queue has other topics, and its topic has queues of the same name in other accounts.
  for (const { queue } of neighbors) {
    await call(session, 'subscribe', { topic_name: queue, queue_name: names.queue });
  }
  for (const accountId of namesakeAccounts) {
    await subscribeToNothing(session, names.queue, queueArn(names.queue, accountId));
  }
  // Maintenance would need much traffic to write these rows.
  await session.query(`
    insert into trunkline.noisy_groups select id, 'dead', now() from trunkline.queues where name like '%-dead';
    insert into trunkline.preference_scans select queue_id from trunkline.noisy_groups`);
  await leaveWorkForMaintenance(session, names);
  return target;
}

export function queueArn(name: string, accountId: string = account): string {
  return `arn:aws:sqs:us-east-1:${accountId}:${name}`;
}

async function subscribeToNothing(
  session: ClientBase,
  topic_name: string,
  queue_name: string,
): Promise<void> {
  const attributes = { FilterPolicy: { absent: ['value'] } };
  await call(session, 'subscribe', { topic_name, queue_name, attributes });
}

async function createFamily(session: ClientBase, names: Names): Promise<Target> {
  await createQueues(session, names);
  return {
    ...names,
    ...(await createMessages(session, names)),
    taskHandle: await createMoveTasks(session, names),
    subscriptionArn: await createTopicAndSchedules(session, names),
  };
}

export function queueType({ kind }: Names): Record<string, string> {
  return kind === 'FIFO' ? { FifoQueue: 'true', ContentBasedDeduplication: 'true' } : {};
}

export function topicType({ kind }: Names): Record<string, string> {
  return kind === 'FIFO' ? { FifoTopic: 'true', ContentBasedDeduplication: 'true' } : {};
}

async function createQueues(session: ClientBase, names: Names): Promise<void> {
  const { queue, dead, paused, moving } = names;
  const type = { ...queueType(names), VisibilityTimeout: 3_600 };
  for (const [source, deadLetterTargetArn] of [
    [queue, dead],
    [paused, moving],
  ]) {
    await call(session, 'create_queue', { queue_name: deadLetterTargetArn, attributes: type });
    await call(session, 'create_queue', {
      queue_name: source,
      attributes: { ...type, RedrivePolicy: { deadLetterTargetArn, maxReceiveCount: 5 } },
      tags: { old: 'tag' },
    });
  }
  if (names.kind === 'limited') {
    const limits = { max_in_flight: 100, max_per_second: 10_000, max_in_flight_per_group: 10 };
    await call(session, 'set_queue_limits', { queue_name: queue, ...limits });
  }
  await call(session, 'pause_queue', { queue_name: paused });
  await call(session, 'set_archive_retention', { queue_name: queue, retention_seconds: 86_400 });
  await call(session, 'add_permission', {
    queue_name: queue,
    label: 'old',
    aws_account_ids: ['333333333333'],
    actions: ['SendMessage'],
  });
  for (const role_name of [role, otherRole]) {
    await call(session, 'grant_queues', { role_name, queue_name_pattern: queue });
    await call(session, 'grant_topics', { role_name, topic_name_pattern: queue });
  }
}

/** The body of a message is its group, a slash and a number. Only the group `visible` can be received. */
async function createMessages(
  session: ClientBase,
  { queue, paused, moving }: Names,
): Promise<Pick<Target, 'handles' | 'ids' | 'retryingRowId'>> {
  const ids: Record<string, string> = {};
  const handles: Record<string, string> = {};
  async function add(bodies: string[], queueName: string = queue): Promise<void> {
    for (const body of bodies) {
      const message_group_id = requireDefined(body.split('/')[0]);
      ids[body] = (await send(session, queueName, body, { message_group_id })).message_id;
    }
  }
  async function hold(bodies: string[]): Promise<void> {
    await add(bodies);
    const request = {
      queue_name: queue,
      max_number_of_messages: bodies.length,
      receive_request_attempt_id: bodies[0],
    };
    for (const message of await call<SqlReceived>(session, 'receive_message', request)) {
      handles[message.body] = message.receipt_handle;
    }
  }
  for (const [name, given, bodies] of [
    ['delete_message', {}, ['archived/1', 'archived/2']],
    ['dead_letter_message', { reason: 'old' }, ['dead/1', 'dead/2']],
    ['fail_message', { error: 'old', retry_in_seconds: 3_600 }, ['retrying/1', 'retrying2/1']],
  ] as const) {
    await hold([...bodies]);
    for (const body of bodies) {
      await call(session, name, { queue_name: queue, receipt_handle: handles[body], ...given });
    }
  }
  await hold(['held/1', 'held/2', 'held/3', 'held2/1']);
  for (const message_group_id of ['paused', 'paused2']) {
    await call(session, 'pause_group', { queue_name: queue, message_group_id });
  }
  await add(['paused/1', 'paused2/1', 'visible/1']);
  await add(['expiring/1', 'staying/1'], paused);
  await add(['moving/1'], moving);
  for (const key of ['1', '2']) {
    await sendKeyed(session, queue, key);
  }
  const { rows } = await session.query<{ id: string }>(
    'select id from trunkline.messages where message_id = $1',
    [ids['retrying/1']],
  );
  return {
    handles: [requireDefined(handles['held/1']), requireDefined(handles['held/2'])],
    ids: ids as Target['ids'],
    retryingRowId: onlyItem(rows).id,
  };
}

/** FIFO queues have no keys. */
async function sendKeyed(session: ClientBase, queue_name: string, key: string): Promise<void> {
  if (!queue_name.endsWith('.fifo')) {
    await call(session, 'send_keyed_message', {
      queue_name,
      message_key: key,
      message_body: `keyed/${key}`,
      message_group_id: 'keyed',
      delay_seconds: 900,
    });
  }
}

async function startTask(session: ClientBase, source: string, to: string): Promise<string> {
  const { rows } = await session.query<{ handle: string }>(
    'select trunkline.start_message_move_task($1, $2) as handle',
    [source, to],
  );
  return onlyItem(rows).handle;
}

async function createMoveTasks(session: ClientBase, names: Names): Promise<string> {
  // A queue remembers ten tasks. Three queues together have more.
  for (let count = 0; count < 4; count += 1) {
    const task_handle = await startTask(session, names.dead, names.queue);
    await call(session, 'cancel_message_move_task', { task_handle });
  }
  return await startTask(session, names.moving, names.paused);
}

async function createSchedule(
  session: ClientBase,
  schedule_name: string,
  queue_name: string,
): Promise<void> {
  await call(session, 'create_schedule', {
    schedule_name,
    queue_name,
    message_body: 'new/1',
    message_group_id: 'new',
    cron: rareCron,
  });
}

async function createTopicAndSchedules(session: ClientBase, names: Names): Promise<string> {
  const { queue, dead, paused } = names;
  const Statement = [
    { Sid: 'old', Effect: 'Allow', Principal: '*', Action: 'sns:Publish', Resource: '*' },
  ];
  await call(session, 'create_topic', {
    topic_name: queue,
    attributes: { ...topicType(names), Policy: { Version: '2012-10-17', Statement } },
    tags: { old: 'tag' },
  });
  await subscribeToNothing(session, queue, dead);
  const { rows } = await session.query<{ arn: string }>(
    `select trunkline.subscribe($1, $1, '{"RawMessageDelivery": true}') as arn`,
    [queue],
  );
  await createSchedule(session, queue, queue);
  await createSchedule(session, paused, queue);
  await call(session, 'pause_schedule', { schedule_name: paused });
  return onlyItem(rows).arn;
}

/** Gives a bystander what the calls will give the target. A call that mistakes it for the target's does nothing. */
async function anticipateCalls(session: ClientBase, names: Names): Promise<void> {
  const { queue, dead, paused, unused } = names;
  await call(session, 'create_queue', { queue_name: unused, attributes: queueType(names) });
  await call(session, 'create_topic', { topic_name: unused, attributes: topicType(names) });
  await createSchedule(session, unused, queue);
  await subscribeToNothing(session, queue, paused);
  await call(session, 'receive_message', {
    queue_name: queue,
    receive_request_attempt_id: 'attempt',
  });
  await send(session, queue, 'new/1', { message_group_id: 'new' });
  await sendKeyed(session, queue, '3');
  await call(session, 'pause_group', { queue_name: queue, message_group_id: 'visible' });
  await startTask(session, dead, queue);
}

/** Only the target has a due schedule, a due move task and an expired message. */
async function leaveWorkForMaintenance(session: ClientBase, names: Names): Promise<void> {
  await call(session, 'create_schedule', {
    schedule_name: 'due',
    queue_name: names.paused,
    message_body: 'scheduled/1',
    message_group_id: 'scheduled',
    send_at: new Date(0),
  });
  await session.query(
    `update trunkline.message_move_progress set next_run_at = now() + interval '1 day'
    from trunkline.message_move_tasks as task
    where task.id = task_id and (task.account_id, task.source_name) <> ($1, $2)`,
    [account, names.moving],
  );
  // Every family's message gets old, but only the target's queue gets a short retention.
  await session.query(
    `update trunkline.messages set sent_at = sent_at - interval '2 hours' where body = 'expiring/1'`,
  );
  await call(session, 'set_queue_attributes', {
    queue_name: names.paused,
    attributes: { MessageRetentionPeriod: 3_600 },
  });
}
