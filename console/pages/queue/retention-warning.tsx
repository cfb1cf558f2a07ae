import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { canExpireOnArrival } from '../../../src/admin/expires-on-arrival.ts';
import { queueAddress } from '../../addresses.ts';
import { formatDuration } from '../../format.ts';

export function RetentionWarning({ queue }: { queue: QueueDetails }) {
  const { deadLetterQueue: target, deadLetterQueueDetails: details } = queue;
  const retentionSeconds = Number(queue.attributes['MessageRetentionPeriod']);
  if (
    queue.type === 'fifo' ||
    target === null ||
    details === null ||
    !canExpireOnArrival(retentionSeconds, details.retentionSeconds)
  ) {
    return null;
  }
  return (
    <p class="notice problem">
      The dead-letter queue <b>{target}</b> has a shorter retention than this queue:{' '}
      {formatDuration(details.retentionSeconds)} instead of {formatDuration(retentionSeconds)}.
      Retention counts from the original send, so an older message expires as soon as it is
      dead-lettered. <a href={queueAddress(target, 'settings')}>Raise its retention</a>
    </p>
  );
}
