import type { Pool } from 'pg';
import type { Message } from '../client/index.ts';

const defaultMaxDeliveries = 1_000;

/** Ends a drain whose handlers keep causing deliveries. */
export interface DeliveryLimit {
  /** Returns an error if these deliveries exceed the limit. */
  count(queueName: string | undefined, messages: readonly Message[]): Error | undefined;
}

/** The default limit leaves out the backlog, which is finite. `advanceTime` can fill it with thousands of runs. */
export async function startLimit(
  database: Pool,
  { maxDeliveries }: { maxDeliveries?: number | undefined },
): Promise<DeliveryLimit> {
  const { rows } = await database.query('select 1000 * extract(epoch from now())::float8 as ms');
  const backlogUntilMs: number = maxDeliveries === undefined ? Number(rows[0].ms) : -Infinity;
  const limit = maxDeliveries ?? defaultMaxDeliveries;
  const seen = new Set<string>();
  let deliveries = 0;
  return {
    count(queueName, messages) {
      for (const { messageId, sentAt } of messages) {
        const isBacklog = Number(sentAt) <= backlogUntilMs && !seen.has(messageId);
        deliveries += isBacklog ? 0 : 1;
        seen.add(messageId);
      }
      return deliveries > limit
        ? new Error(
            `The queue ${queueName ?? 'of this source'} is not drained after ${limit} deliveries (maxDeliveries).`,
          )
        : undefined;
    },
  };
}
