import type { Messages, QueueDetails } from '../../../src/admin/console/shapes.ts';
import { describeOutcomes, isMostlyFailing } from '../../../src/admin/outcomes.ts';
import { ownDeadLetters, queueAddress } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import { formatDuration, plural, times } from '../../format.ts';
import { useLive } from '../../live.ts';
import { deadLetterPermissions, mayPeek, useCan } from '../../session.ts';

/** What somebody who looks after the queue has to know, and where to look next. */
export function Findings({ queue }: { queue: QueueDetails }) {
  const { name, stuckGroupId } = queue;
  const { data } = useLive<Messages>(
    stuckGroupId === null
      ? undefined
      : withQuery(`queues/${encodeURIComponent(name)}/messages`, { group: stuckGroupId, limit: 1 }),
  );
  const stuck = data?.messages[0];
  const isUnread = queue.unattendedSeconds !== null;
  const canRedrive = useCan(deadLetterPermissions(queue))('ReceiveMessage', 'DeleteMessage');
  const held = queue.inFlight - queue.retrying;
  return (
    <ul class="findings">
      {isMostlyFailing(queue.lastHourOutcomes) && (
        <li>
          <p>
            This queue fails more often than it succeeds: {describeOutcomes(queue.lastHourOutcomes)}
            .
          </p>
        </li>
      )}
      {isUnread && (
        <li>
          <p>
            Nobody receives from this queue. Messages have been ready for{' '}
            {formatDuration(queue.unattendedSeconds)} without a receive.
            {held > 0 &&
              ` Its consumers are busy with ${plural(held, 'message')}, or have stopped.`}
          </p>
        </li>
      )}
      {stuck && (
        <li>
          <p>
            The group <b>{stuck.messageGroupId}</b> is stuck behind a message that was received{' '}
            {times(stuck.receiveCount)}.
          </p>
          <a href={queueAddress(name, 'messages', { id: stuck.sequenceNumber ?? stuck.messageId })}>
            Show the message
          </a>
          <a href={queueAddress(name, 'groups')}>Show message groups</a>
        </li>
      )}
      {queue.retrying > 0 && (
        <li>
          <p>
            {plural(queue.retrying, 'message')} {queue.retrying === 1 ? 'is' : 'are'} waiting for a
            retry.
          </p>
          {mayPeek(queue) && (
            <a href={queueAddress(name, 'messages', { state: 'retrying' })}>
              Show retrying messages
            </a>
          )}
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
            {mayPeek(deadLetterPermissions(queue)) && (
              <a href={queueAddress(queue.deadLetterQueue, 'messages', ownDeadLetters(queue))}>
                Show them
              </a>
            )}
            {canRedrive && <a href={queueAddress(name, 'dead-letters')}>Redrive</a>}
          </li>
        )}
      {queue.noisyGroups > 0 && (
        <li>
          <p>
            {plural(queue.noisyGroups, 'message group')} {queue.noisyGroups === 1 ? 'has' : 'have'}{' '}
            so many messages that those of others are received first.
          </p>
          {mayPeek(queue) && <a href={queueAddress(name, 'groups')}>Show noisy groups</a>}
        </li>
      )}
    </ul>
  );
}
