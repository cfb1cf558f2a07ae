import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import type { TopicPage } from '../../../src/admin/topics/shapes.ts';
import { act, call, withQuery } from '../../api.ts';

/** Adds and removes the statement by which a queue's policy allows a topic. */

export function readQueue(name: string): Promise<QueueDetails> {
  return call('GET', `queues/${encodeURIComponent(name)}`);
}

function statementFor(queue: QueueDetails, topicArn: string): object {
  return {
    Effect: 'Allow',
    Principal: { Service: 'sns.amazonaws.com' },
    Action: 'sqs:SendMessage',
    Resource: queue.attributes['QueueArn'],
    Condition: { ArnEquals: { 'aws:SourceArn': topicArn } },
  };
}

function policyOf(queue: QueueDetails): { Statement: unknown[] } {
  const policy = JSON.parse(queue.attributes['Policy'] || '{"Version": "2012-10-17"}');
  return { ...policy, Statement: [policy.Statement ?? []].flat() };
}

function isSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

async function setPolicy(queue: QueueDetails, Policy: string): Promise<void> {
  await act('SetQueueAttributes', { QueueUrl: queue.url, Attributes: { Policy } });
}

export function allowsTopic(queue: QueueDetails, topicArn: string): boolean {
  return policyOf(queue).Statement.some((one) => isSame(one, statementFor(queue, topicArn)));
}

export async function allowTopic(queue: QueueDetails, topicArn: string): Promise<void> {
  const policy = policyOf(queue);
  policy.Statement.push(statementFor(queue, topicArn));
  await setPolicy(queue, JSON.stringify(policy));
}

/**
 * Undoes {@link allowTopic}, and returns the queues for which that failed.
 *
 * @param queues as they were before
 */
export async function restorePolicies(
  queues: readonly QueueDetails[],
  topicArn: string,
): Promise<QueueDetails[]> {
  const failed: QueueDetails[] = [];
  for (const queue of queues) {
    await restorePolicy(queue, topicArn).catch(() => failed.push(queue));
  }
  return failed;
}

/** Reads the policy again, to keep what others have changed in the meantime. */
async function restorePolicy(before: QueueDetails, topicArn: string): Promise<void> {
  const queue = await readQueue(before.name);
  if (allowsTopic(queue, topicArn)) {
    const policy = policyOf(queue);
    policy.Statement = policy.Statement.filter(
      (one) => !isSame(one, statementFor(queue, topicArn)),
    );
    const isUnchanged = isSame(policy, policyOf(before));
    const rest = policy.Statement.length === 0 ? '' : JSON.stringify(policy);
    await setPolicy(queue, isUnchanged ? (before.attributes['Policy'] ?? '') : rest);
  }
}

/** Undoes {@link allowTopic} for those of the queues that none of the topic's subscriptions uses any more. */
export async function disallowTopic(topicName: string, names: readonly string[]): Promise<void> {
  const limit = 10_000;
  const { topicArn, subscriptions } = await call<TopicPage>(
    'GET',
    withQuery('topics/details', { name: topicName, limit }),
  );
  const used = subscriptions.flatMap((one) => [one.queueName, one.deadLetterQueueName]);
  for (const name of subscriptions.length < limit ? names : []) {
    if (!used.includes(name)) {
      await restorePolicy(await readQueue(name), topicArn);
    }
  }
}
