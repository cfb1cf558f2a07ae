import type { FollowedMessage, QueueDetails } from '../../../src/admin/console/shapes.ts';
import type { ProblemName } from '../../../src/admin/problem-names.ts';
import { tenantsAddress } from '../../addresses.ts';
import { formatTime } from '../../format.ts';
import { phaseOf } from '../../phases.ts';
import { describePause } from './group-pauses.tsx';

const causesOfWaits: readonly ProblemName[] = ['unattended', 'limited', 'behind'];

interface WaitNoticeProps {
  queue: QueueDetails;
  stored: NonNullable<FollowedMessage['stored']>;
}

/** Says what keeps a waiting message from being delivered, if anything is known to. */
export function WaitNotice({ queue, stored: { message, groupPause } }: WaitNoticeProps) {
  if (!['queued', 'scheduled', 'retrying'].includes(phaseOf(message, queue.name))) {
    return null;
  }
  const isReady = message.state === 'visible' && !groupPause;
  const cause = isReady && queue.problems.find(({ problem }) => causesOfWaits.includes(problem));
  return (
    <>
      {queue.pausedAt !== null && (
        <p class="notice problem">
          <b>This queue is paused.</b> It was paused by {queue.pausedBy} on{' '}
          {formatTime(queue.pausedAt)}.
        </p>
      )}
      {groupPause && (
        <p class="notice problem">
          <b>This message's tenant is paused.</b> The group <code>{groupPause.messageGroupId}</code>{' '}
          is {describePause(groupPause)}. <a href={tenantsAddress()}>Show the paused tenants</a>
        </p>
      )}
      {cause && (
        <p class="notice">
          <b>In this queue:</b> {cause.detail}
        </p>
      )}
    </>
  );
}
