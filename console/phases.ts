import type { Message } from '../src/admin/console/shapes.ts';
import { phaseOf as statusPhaseOf } from '../src/core/messages/message-status.ts';
import { queueNameOf } from './addresses.ts';

/** The phases of a job's `status`, except that the console also tells scheduled and expired messages apart. */
export const phaseNames = {
  queued: 'Queued',
  scheduled: 'Scheduled',
  running: 'Running',
  retrying: 'Retrying',
  done: 'Done',
  failed: 'Failed',
  canceled: 'Canceled',
  expired: 'Expired',
};

export type Phase = keyof typeof phaseNames;

const sqsStates = {
  visible: 'visible',
  in_flight: 'in flight',
  delayed: 'delayed',
  deleted: 'deleted',
  discarded: 'deleted without being processed',
  expired: 'expired',
};

/** Returns the tooltip of a phase or a count. */
export function inSqsTerms(state: Message['state'], isDeadLetter = false): string {
  return `In SQS terms: ${sqsStates[state]}${isDeadLetter ? ' in a dead-letter queue' : ''}`;
}

interface Whereabouts extends Pick<Message, 'state' | 'receiveCount'> {
  /** The queue that holds the message, or has archived it. */
  queueName: string;
  isRetrying: boolean;
  deadLetterSource: string | null;
}

export function phaseAt(message: Whereabouts): Phase {
  const { state, queueName } = message;
  const phase = statusPhaseOf({
    state,
    receive_count: message.receiveCount,
    retry_at: message.isRetrying ? 'later' : null,
    // A failed job that is discarded returns to its own archive, and keeps its source.
    dead_letter_queue_name:
      (message.deadLetterSource ?? queueName) === queueName ? null : queueName,
  });
  switch (phase) {
    case 'queued':
      return state === 'delayed' ? 'scheduled' : phase;
    case 'dead_lettered':
      return 'failed';
    case 'unknown':
      return state === 'discarded' ? 'canceled' : 'expired';
    default:
      return phase;
  }
}

export function phaseOf(message: Message, queueName: string): Phase {
  const isRetrying = message.retryAt !== null;
  return phaseAt({ ...message, queueName, isRetrying, deadLetterSource: sourceOf(message) });
}

/** Returns the name of the job or queue in which a dead letter has failed. */
export function sourceOf({ deadLetterQueueSourceArn: arn }: Message): string | null {
  return arn === null ? null : queueNameOf(arn);
}

/** Whether the errors of a message are history, because it has ended or has fresh attempts. */
export function hasOldErrors(phase: Phase): boolean {
  return ['queued', 'scheduled', 'done', 'canceled'].includes(phase);
}
