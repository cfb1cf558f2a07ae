import { limits } from '../sqs/limits.ts';

/**
 * Whether a standard queue's dead letter can be older than the retention of its dead-letter queue. The retention
 * restarts if the source's is longer than SQS allows, as it does for every FIFO queue.
 */
export function canExpireOnArrival(sourceSeconds: number, targetSeconds: number): boolean {
  return targetSeconds < sourceSeconds && sourceSeconds <= limits.retentionSeconds;
}
