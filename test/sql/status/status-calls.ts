import type { DescribedError } from '../../../src/core/messages/message-status.ts';
import type { Connection } from '../../support/sessions.ts';
import { call, createQueue, receiveOne } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';

interface Status {
  state: string;
  receive_count: number | null;
  dead_letter_queue_name: string | null;
  last_error: string | null;
  errors: DescribedError[] | null;
}

export async function statusOf(connection: Connection, queue: string, id: string): Promise<Status> {
  return onlyItem(
    await call<Status>(connection, 'message_status', { queue_name: queue, message_id: id }),
  );
}

export function redrivePolicy(deadLetterQueue: string, maxReceiveCount: number) {
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${deadLetterQueue}`;
  return { RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount }) };
}

export async function setPolicy(connection: Connection, queue: string, attributes: object) {
  await call(connection, 'set_queue_attributes', {
    queue_name: queue,
    attributes: JSON.stringify(attributes),
  });
}

/** Creates a queue and its dead-letter queue, both with an archive. */
export async function createArchivedPair(
  connection: Connection,
  { isFifo = false, maxReceiveCount = 2 } = {},
) {
  const kind = isFifo ? { FifoQueue: true, ContentBasedDeduplication: true } : {};
  const dead = await createQueue(connection, kind);
  const queue = await createQueue(connection, { ...kind, ...redrivePolicy(dead, maxReceiveCount) });
  for (const queue_name of [queue, dead]) {
    await call(connection, 'set_archive_retention', { queue_name, retention_seconds: 3600 });
  }
  return { queue, dead };
}

export async function failNext(connection: Connection, queue: string, error: string) {
  const { receipt_handle } = await receiveOne(connection, queue);
  await call(connection, 'fail_message', {
    queue_name: queue,
    receipt_handle,
    error,
    retry_in_seconds: 0,
  });
}

/** Checks every location, as maintenance would after some days. */
export async function reapLocations(connection: Connection): Promise<void> {
  await connection.query(`
    update trunkline.message_locations set check_at = now() - interval '1 second';
    select trunkline._reap_message_locations(1000000)`);
}
