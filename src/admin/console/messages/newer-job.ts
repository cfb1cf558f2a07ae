import type { Access } from '../../../access/access.ts';
import type { LocatedQueue } from '../../../engine/queue-database.ts';
import { isAllowed } from '../console-app.ts';
import type { ConsoleDatabase } from '../databases/console-database.ts';
import type { Message } from '../shapes.ts';

/** A move renews the row ID, so a dead letter is compared by the time of its send, as in `_sort_arrivals`. */
export const findNewer = `select newer.message_id as "messageId"
  from trunkline._require_queue($1) as job
  cross join lateral (
    select trunkline._listed_ids(known) as ids
    from trunkline.message_keys as known
    where known.queue_id = job.id and known.message_key = $2 and known.id > 0
    order by known.id desc
    limit 1
  ) as latest
  cross join unnest(latest.ids) as listed (id)
  cross join lateral (
    select message.message_id, message.sent_at, trunkline._key_sent_at(message) as key_sent_at
    from trunkline.messages as message
    where message.queue_id = job.id and message.id = listed.id
    limit 1
  ) as newer
  where trunkline._is_job(job)
    and trunkline._takes_keys(job)
    and not trunkline._expires_by(job, newer.sent_at, statement_timestamp())
    and case
      when job.id = $3 then listed.id > $4
      else newer.key_sent_at >= (
        select trunkline._key_sent_at(failed) from trunkline.messages as failed where queue_id = $3 and id = $4 limit 1
      )
    end
  order by listed.id desc
  limit 1`;

/**
 * Finds the newest unfinished job that has the key of a message and was sent after it. The job of a dead letter is the
 * one in which it has failed.
 */
export async function findNewerJob(
  { namesakes }: ConsoleDatabase,
  access: Access,
  holder: LocatedQueue,
  { id, messageKey, deadLetterQueueSourceArn }: Message,
): Promise<{ queueName: string; messageId: string } | null> {
  if (messageKey === null) {
    return null;
  }
  const { accountId, home } = holder;
  const name = deadLetterQueueSourceArn?.split(':')[5] ?? holder.name;
  // Keys do not travel between databases.
  const job = await home.store.findQueue({ accountId, name });
  if (job === undefined || !isAllowed(access, 'ReceiveMessage', job)) {
    return null;
  }
  const [newer] = await home.statements.run<{ messageId: string }>(findNewer, [
    job.id,
    messageKey,
    holder.id,
    id,
  ]);
  const nameOf = await namesakes.namesIn(accountId);
  return newer ? { queueName: nameOf(home.name, name), ...newer } : null;
}
