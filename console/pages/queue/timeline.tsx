import type { Message } from '../../../src/admin/console/shapes.ts';
import { queueNameOf } from '../../addresses.ts';
import { formatDuration, formatTime, plural, secondsSince, secondsUntil } from '../../format.ts';
import { stateNames } from './message-list.tsx';

interface Step {
  title: string;
  /** Null if it was not recorded. */
  time: string | null;
  /** Set for a failed attempt. Null if it had no error. */
  error?: string | null;
}

export function Timeline({ message }: { message: Message }) {
  return (
    <ol class="timeline">
      {[...describePast(message), describePresent(message)].map(({ title, time, error }, index) => (
        <li key={index} class={error === undefined ? undefined : 'failed'}>
          {title} {time && <time dateTime={time}>{formatTime(time)}</time>}
          {error &&
            (error === message.lastError ? (
              <p class="muted">See the last error above.</p>
            ) : (
              <ErrorText error={error} />
            ))}
        </li>
      ))}
    </ol>
  );
}

const previewLength = 120;

/** A stack trace opens on request. */
function ErrorText({ error }: { error: string }) {
  const preview = error.split('\n', 1).join('').slice(0, previewLength);
  return preview === error ? (
    <p class="dead">{error}</p>
  ) : (
    <details>
      <summary class="dead">{preview}</summary>
      <pre class="full-error">{error}</pre>
    </details>
  );
}

function describePast(message: Message): Step[] {
  const { receiveCount, receiveCountOnArrival, sentAt, firstReceivedAt } = message;
  const source = message.deadLetterQueueSourceArn;
  // Dead-lettering resets sentAt in a FIFO queue, and sometimes in a standard one.
  const isSentAtReset =
    source !== null && (message.sequenceNumber !== null || sentAt === message.deadLetteredAt);
  // A retry keeps the errors, but resets the times and counts the attempts from 1 again.
  const startMs = Date.parse(isSentAtReset ? (firstReceivedAt ?? sentAt) : sentAt);
  const beforeRetry = message.errors.filter(({ at }) => at !== null && Date.parse(at) < startMs);
  const steps: Step[] = beforeRetry.map(({ at, error }) => ({
    title: 'An earlier attempt failed',
    time: at,
    error,
  }));
  if (beforeRetry.length > 0) {
    steps.push({ title: 'Retried with fresh attempts', time: isSentAtReset ? null : sentAt });
  } else if (!isSentAtReset) {
    steps.push({ title: `Sent ${formatDuration(secondsSince(sentAt))} ago`, time: sentAt });
  }
  if (firstReceivedAt !== null) {
    const title =
      receiveCount <= 1 ? 'Received' : `Received for the first of ${plural(receiveCount, 'time')}`;
    steps.push({ title, time: firstReceivedAt });
  }
  for (const { attempt, at, error } of message.errors.filter((one) => !beforeRetry.includes(one))) {
    steps.push({ title: attempt ? `Attempt ${attempt} failed` : 'Failed', time: at, error });
  }
  if (source !== null) {
    const wasReceivedHere = receiveCount > receiveCountOnArrival;
    const visibleSince = wasReceivedHere || message.archivedAt ? null : message.visibleAt;
    const time = message.deadLetteredAt ?? (isSentAtReset ? sentAt : visibleSince);
    // Receives and failures can also happen in the dead-letter queue.
    const later = steps.findIndex((step) => Date.parse(step.time ?? '') > Date.parse(time ?? ''));
    steps.splice(later === -1 ? steps.length : later, 0, {
      title: `Dead-lettered from ${queueNameOf(source)}`,
      time,
    });
  }
  return steps;
}

function describePresent(message: Message): Step {
  const { state, archivedAt, visibleAt } = message;
  if (archivedAt !== null) {
    return { title: stateNames[state], time: archivedAt };
  }
  const left = `in ${formatDuration(secondsUntil(visibleAt))}`;
  if (message.retryAt) {
    return { title: `Retry ${left}`, time: visibleAt };
  }
  // Whether the timeout expired or the consumer released the message is not recorded.
  const again = message.receiveCount > message.receiveCountOnArrival ? ' again' : '';
  return { title: `Visible${again} ${state === 'visible' ? 'since' : left}`, time: visibleAt };
}
