import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import type { ProblemName } from '../../../src/admin/problem-names.ts';
import { queueAddress } from '../../addresses.ts';
import { formatTime, plural } from '../../format.ts';
import { causeOf } from '../../problems.ts';
import { deadLetterPermissions, mayPeek, useCan } from '../../session.ts';
import { failurePlaces } from './failure-places.ts';

/** What somebody who looks after the queue has to know, and where to look next. */
export function Findings({ queue }: { queue: QueueDetails }) {
  const { name } = queue;
  return (
    <ul class="findings">
      {queue.problems.map(({ problem, severity, since, detail }) => (
        <li key={problem} data-severity={severity}>
          <p>
            {detail} {since !== null && <span class="muted">Since {formatTime(since)}.</span>}
          </p>
          <NextSteps queue={queue} problem={problem} />
        </li>
      ))}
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

function NextSteps({ queue, problem }: { queue: QueueDetails; problem: ProblemName }) {
  if (problem === 'dead_letters') {
    return <DeadLetterLinks queue={queue} />;
  }
  const { href, label, isPeeking } = causeOf(queue, problem);
  return isPeeking && !mayPeek(queue) ? null : (
    <>
      <a href={href}>{label}</a>
      {problem === 'stuck_group' && (
        <a href={queueAddress(queue.name, 'groups')}>Show message groups</a>
      )}
    </>
  );
}

function DeadLetterLinks({ queue }: { queue: QueueDetails }) {
  const places = failurePlaces(queue);
  const canRetry = useCan(deadLetterPermissions(queue))('ReceiveMessage', 'DeleteMessage');
  return (
    <>
      {places.map(({ name, filter }) => (
        <a key={name} href={queueAddress(name, 'messages', filter)}>
          {places.length > 1 ? `Show those in ${name}` : 'Show them'}
        </a>
      ))}
      {canRetry && <a href={queueAddress(queue.name, 'dead-letters')}>Retry</a>}
    </>
  );
}
