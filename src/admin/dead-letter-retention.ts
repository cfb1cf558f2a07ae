import { sql } from 'kysely';
import type { Pool } from 'pg';
import { keyOf } from '../engine/routing/places.ts';
import { typedDatabase } from '../postgres/statements/typed-database.ts';
import { addressFromArn, type QueueAddress } from '../sqs/queue-address.ts';
import { canExpireOnArrival } from './expires-on-arrival.ts';

export interface QueueRetention extends QueueAddress {
  retentionSeconds: number;
  visibilityTimeoutSeconds: number;
  maxReceiveCount: number | null;
  deadLetterQueue: QueueAddress | undefined;
  /** Whether this is a copy of the attributes of a queue in another database. */
  isForwarding: boolean;
}

export interface ShortRetention {
  source: QueueRetention;
  target: QueueRetention;
}

export const shortRetentionAdvice =
  'A dead letter keeps its original send time, so an older message expires as soon as it is dead-lettered. Raise MessageRetentionPeriod on the dead-letter queue.';

export const slowRetriesAdvice =
  'A message whose attempts time out expires before it is dead-lettered. Raise MessageRetentionPeriod, or lower VisibilityTimeout or maxReceiveCount.';

export async function readRetentions(pool: Pool): Promise<QueueRetention[]> {
  const rows = await typedDatabase(pool)
    .selectFrom('trunkline.queues')
    .select([
      'account_id as accountId',
      'name',
      'dead_letter_target_arn as targetArn',
      'forwards_to as home',
      'visibility_timeout_seconds as visibilityTimeoutSeconds',
      'max_receive_count as maxReceiveCount',
      sql<number>`case when forwards_to is null then message_retention_seconds
        else coalesce((home_columns ->> 'message_retention_seconds')::integer, message_retention_seconds)
      end`.as('retentionSeconds'),
    ])
    .orderBy('account_id')
    .orderBy('name')
    .execute();
  return rows.map(({ targetArn, home, ...queue }) => ({
    ...queue,
    deadLetterQueue: addressFromArn(targetArn ?? ''),
    isForwarding: home !== null,
  }));
}

export function findShortRetentions(queues: readonly QueueRetention[]): ShortRetention[] {
  const byKey = new Map(queues.map((queue) => [keyOf(queue), queue]));
  return queues.flatMap((source) => {
    const target = source.deadLetterQueue && byKey.get(keyOf(source.deadLetterQueue));
    const isAtRisk = !source.isForwarding && !source.name.endsWith('.fifo');
    return isAtRisk &&
      target &&
      canExpireOnArrival(source.retentionSeconds, target.retentionSeconds)
      ? [{ source, target }]
      : [];
  });
}

export function describeShortRetention({ source, target }: ShortRetention): string {
  return `The dead-letter queue ${target.name} has a shorter retention (${target.retentionSeconds} s) than its source ${source.name} (${source.retentionSeconds} s).`;
}

/** Returns the queues whose messages can expire before they have used all their attempts. */
export function findSlowRetries(queues: readonly QueueRetention[]): QueueRetention[] {
  return queues.filter(
    (queue) =>
      !queue.isForwarding &&
      queue.visibilityTimeoutSeconds * (queue.maxReceiveCount ?? 0) > queue.retentionSeconds,
  );
}

export function describeSlowRetries(queue: QueueRetention): string {
  return `The visibility timeout of ${queue.name} (${queue.visibilityTimeoutSeconds} s) times its maxReceiveCount (${queue.maxReceiveCount}) exceeds its retention (${queue.retentionSeconds} s).`;
}
