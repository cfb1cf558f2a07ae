import type { FollowedMessage, QueueDetails } from '../../../src/admin/console/shapes.ts';
import { messageAddress, searchAddress } from '../../addresses.ts';
import { phaseOf } from '../../phases.ts';

interface SupersededNoticeProps {
  queue: QueueDetails;
  stored: NonNullable<FollowedMessage['stored']>;
}

/** Says what a newer job with the same key means for this one. */
export function SupersededNotice({ queue, stored: { message, newerJob } }: SupersededNoticeProps) {
  const phase = phaseOf(message, queue.name);
  const link = newerJob && (
    <a href={messageAddress(newerJob.queueName, newerJob.messageId)}>Show the newer job</a>
  );
  // The archive does not record why a job was canceled.
  if (phase === 'canceled' && queue.isJob && message.messageKey !== null) {
    return (
      <p class="notice">
        Sending a key again cancels the retries of its earlier jobs.{' '}
        {link ?? <a href={searchAddress(message.messageKey)}>Find the jobs with this key</a>}
      </p>
    );
  }
  return link === null || message.archivedAt !== null ? null : (
    <p class="notice">
      <b>This job is superseded by a newer one with the same key.</b>{' '}
      {phase === 'failed'
        ? 'Retry skips this one until the newer one has ended.'
        : 'This one will not be retried.'}{' '}
      {link}
    </p>
  );
}
