import { randomUUID } from 'node:crypto';
import type { Pool } from 'pg';
import { onTestFinished } from 'vitest';
import { otherAccount, ownAccount, policyOf } from './access-keys.ts';
import type { Resource, Row } from './permissions.ts';

export interface Permission {
  resource: Resource;
  Action: string;
}

export function permissionsOf({ needs }: Row): Permission[] {
  return Object.entries(needs).flatMap(([resource, names]) =>
    names.split(' ').map((name) => ({
      resource: resource as Resource,
      Action: name.includes(':') ? name : `sqs:${name}`,
    })),
  );
}

/** The user whom the policy of a queue or topic denies this one permission. */
export const deniedUser = ({ resource, Action }: Permission) => `${resource}-${Action.slice(4)}`;

/** It admits the user `partner` of the other account, and anyone with the user agent `guest`. */
function resourcePolicy(row: Row, resource: Resource): string {
  const Action = resource === 'topic' ? 'sns:*' : 'sqs:*';
  const user = (account: string, name: string) => ({ AWS: `arn:aws:iam::${account}:user/${name}` });
  return policyOf(
    { Sid: 'partner', Action, Principal: user(otherAccount, 'partner') },
    { Action, Principal: '*', Condition: { StringEquals: { 'aws:UserAgent': 'guest' } } },
    ...permissionsOf(row)
      .filter((permission) => permission.resource === resource)
      .map((permission) => ({
        Effect: 'Deny' as const,
        // A topic's policy cannot name the actions that change tags.
        Action: permission.Action.replace(/(Tag|Untag)Resource/, '*'),
        Principal: user(ownAccount, deniedUser(permission)),
      })),
  );
}

/** Creates what a request refers to, until the end of the test. Its queues and its topic have the tag `stage`. */
export async function createScene(pool: Pool, row: Row, request: string, caller = ownAccount) {
  const prefix = randomUUID();
  const nameOf = (part: string) => `${prefix}-${part}`;
  const [queue, source, other, topic] = ['queue', 'source', 'otherQueue', 'topic'].map(nameOf);
  const select = async (text: string, ...values: unknown[]) =>
    (await pool.query(`select ${text}`, values)).rows[0];
  const uses = (...parts: string[]) => parts.some((part) => request.includes(part));

  function arnOf(resource: Resource, action = ''): string {
    if (resource === 'account') {
      return `arn:aws:${action.slice(0, 3)}:us-east-1:${ownAccount}:`;
    }
    const service = /topic|subscription/i.test(resource) ? 'sns' : 'sqs';
    const name = nameOf(resource === 'subscription' ? 'topic' : resource);
    return `arn:aws:${service}:us-east-1:${ownAccount}:${name}`;
  }

  const tags = { stage: 'live' };
  const RedrivePolicy = { deadLetterTargetArn: arnOf('queue'), maxReceiveCount: 1 };
  for (const part of ['queue', 'source', 'otherQueue'] as const) {
    const more = part === 'source' && { RedrivePolicy };
    const attributes = { Policy: resourcePolicy(row, part), ...more };
    await select('trunkline.create_queue($1, $2, $3)', nameOf(part), attributes, tags);
  }
  onTestFinished(async () => {
    await select(
      'trunkline.delete_queue(name) from trunkline.queues where name ^@ $1 and account_id = $2',
      prefix,
      ownAccount,
    );
  });
  await select(`trunkline.send_message($1, 'secret', message_group_id => 'acme')`, source);
  await select(
    `trunkline.dead_letter_message($1, receipt_handle, 'Bad') from trunkline.receive_message($1)`,
    source,
  );
  const parts: Record<string, string> = {
    ...(await select(
      `id, message_id as "messageId" from trunkline.messages
      where queue_id = (select id from trunkline.queues where name = $1)`,
      queue,
    )),
    queueUrl: `http://localhost/${ownAccount}/${queue}`,
    queueArn: arnOf('queue'),
    otherQueueArn: arnOf('otherQueue'),
    topicArn: arnOf('topic'),
    callersQueueArn: arnOf('otherQueue').replace(ownAccount, caller),
  };

  if (uses('<topic', '<subscription')) {
    await select(
      'trunkline.create_topic($1, $2, $3)',
      topic,
      { Policy: resourcePolicy(row, 'topic') },
      tags,
    );
    Object.assign(
      parts,
      await select('trunkline.subscribe($1, $2) as "subscriptionArn"', topic, queue),
    );
  }
  for (const target of ['queue', 'topic'].filter((name) => uses(`<${name}Schedule>`))) {
    await select(
      `trunkline.create_schedule($1, ${target}_name => $2, message_body => 'secret', cron => '@yearly')`,
      nameOf(`${target}Schedule`),
      nameOf(target),
    );
  }
  if (uses('<receiptHandle>', '<taskHandle>')) {
    Object.assign(
      parts,
      await select(
        'receipt_handle as "receiptHandle" from trunkline.receive_message($1, 1, 600)',
        queue,
      ),
    );
  }
  if (uses('<taskHandle>')) {
    // At one message per second, the task outlasts the test.
    await select(`trunkline.send_message($1, 'filler') from generate_series(1, 100)`, queue);
    Object.assign(
      parts,
      await select('trunkline.start_message_move_task($1, $2, 1) as "taskHandle"', queue, other),
    );
  }
  if (uses('<pausedGroup>')) {
    await select('trunkline.pause_group($1, $2)', queue, nameOf('pausedGroup'));
  }
  if (uses('<messageKey>')) {
    await select(
      `trunkline.send_keyed_message($1, message_body => 'secret', message_key => $2)`,
      queue,
      nameOf('messageKey'),
    );
  }
  if (uses('/backlogs')) {
    await select(`trunkline.send_message($1, 'x', message_group_id => 'acme')`, other);
  }
  if (uses('replay')) {
    await select('trunkline.set_archive_retention($1, 600)', queue);
    await select(
      'trunkline.delete_message($1, receipt_handle) from trunkline.receive_message($1)',
      queue,
    );
  }
  if (uses('/workers')) {
    // Only a delivery that goes on is listed.
    await select('1 from trunkline.receive_message($1, 10, 3600)', queue);
    await pool.query(
      `insert into trunkline.worker_reports (id, started_at, seen_at, pid, is_stopping, account_id, role_name, host, jobs)
      values (gen_random_uuid(), now(), now(), 7, false, $1, 'app', $2,
        array[row($3, 5, 1, array[$4::uuid], array[0])::trunkline.reported_job])`,
      [ownAccount, nameOf('worker'), queue, parts['messageId']],
    );
  }

  return {
    arnOf,
    /** Replaces the placeholders in a text. */
    fill: (text: string) => text.replace(/<(\w+)>/g, (_, part) => parts[part] ?? nameOf(part)),
    /** Returns all that a refused request could have changed. */
    read: () =>
      select(
        `array(select queues::text from trunkline.queues where name ^@ $1 order by 1) as queues,
        array(
          select (queue_id, id, visible_at, receive_count)::text from trunkline.messages
          where queue_id in (select id from trunkline.queues where name ^@ $1) and body <> 'filler' order by 1
        ) as messages,
        array(select topics::text from trunkline.topics where name ^@ $1 order by 1) as topics,
        array(select subscriptions::text from trunkline.subscriptions where queue_name ^@ $1 order by 1) as subscriptions,
        array(select schedules::text from trunkline.schedules where name ^@ $1 order by 1) as schedules,
        array(select action from trunkline.event_log where queue_name ^@ $1 order by 1) as events`,
        prefix,
      ),
  };
}
