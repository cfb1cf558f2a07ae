import type { MessageGroups, QueueDetails } from '../../../src/admin/console/shapes.ts';
import { queueAddress } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import { formatDuration, plural, times } from '../../format.ts';
import { useLive } from '../../live.ts';

const pauseMs = 5000;

/** A message that was received this often has most likely been tried in vain. */
const manyReceives = 3;

/** What somebody who looks after the queue has to know, and where to look next. */
export function Findings({ queue }: { queue: QueueDetails }) {
  const { name } = queue;
  const path = withQuery(`queues/${encodeURIComponent(name)}/groups`, { limit: 100 });
  const { data } = useLive<MessageGroups>(queue.type === 'fifo' ? path : undefined, pauseMs);
  // Dead letters bring their receive counts with them, which does not make an idle queue stuck.
  const isParked = queue.sourceQueues.length > 0 && queue.inFlight === 0;
  // Also between two receives, when its message is visible.
  const stuck = data?.groups.find((group) => (group.firstReceiveCount ?? 0) >= manyReceives);
  // Dead letters wait for somebody to redrive them.
  const isUnread =
    queue.pausedAt === null &&
    queue.sourceQueues.length === 0 &&
    queue.visible > 0 &&
    queue.inFlight === 0 &&
    queue.outPerMinute === 0;
  return (
    <ul class="findings">
      {!isParked && stuck?.firstMessageId && (
        <li>
          <p>
            The group <b>{stuck.messageGroupId}</b> is stuck behind a message that was received{' '}
            {times(stuck.firstReceiveCount ?? 0)}.
          </p>
          <a href={queueAddress(name, 'messages', { id: stuck.firstMessageId })}>
            Show the message
          </a>
          <a href={queueAddress(name, 'groups')}>Show message groups</a>
        </li>
      )}
      {queue.deadLetterQueue !== null &&
        queue.deadLettersWaiting !== null &&
        queue.deadLettersWaiting > 0 && (
          <li>
            <p>
              {plural(queue.deadLettersWaiting, 'message')} could not be handled and{' '}
              {queue.deadLettersWaiting === 1 ? 'waits' : 'wait'} in <b>{queue.deadLetterQueue}</b>.
            </p>
            <a href={queueAddress(queue.deadLetterQueue, 'messages')}>Show them</a>
            <a href={queueAddress(name, 'dead-letters')}>Redrive</a>
          </li>
        )}
      {queue.noisyGroups > 0 && (
        <li>
          <p>
            {plural(queue.noisyGroups, 'message group')} {queue.noisyGroups === 1 ? 'has' : 'have'}{' '}
            so many messages that those of others are received first.
          </p>
          <a href={queueAddress(name, 'groups')}>Show noisy groups</a>
        </li>
      )}
      {isUnread && (
        <li>
          <p>
            Nobody receives from this queue. Its oldest message has waited for{' '}
            {formatDuration(queue.oldestVisibleSeconds)}.
          </p>
        </li>
      )}
    </ul>
  );
}
