import type { QueueAddress } from '../../sqs/queue-address.ts';
import {
  describeShortRetention,
  describeSlowRetries,
  findShortRetentions,
  findSlowRetries,
  readRetentions,
  shortRetentionAdvice,
  slowRetriesAdvice,
} from '../dead-letter-retention.ts';
import { listNames, maySee } from '../viewer.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

const maxNamed = 10;

export async function checkDeadLetterRetention({
  pool,
  viewer,
}: CheckedDatabase): Promise<Finding[]> {
  const queues = await readRetentions(pool);
  const isShown = (queue: QueueAddress): boolean => maySee(viewer, 'queue', queue);
  const short = findShortRetentions(queues);
  const slow = findSlowRetries(queues);
  const shownShort = short.filter(({ source, target }) => isShown(source) && isShown(target));
  return [
    ...toFindings(shownShort.map(describeShortRetention), short.length, shortRetentionAdvice),
    ...toFindings(slow.filter(isShown).map(describeSlowRetries), slow.length, slowRetriesAdvice),
  ];
}

function toFindings(shown: readonly string[], total: number, advice: string): Finding[] {
  const sentences = shown.slice(0, maxNamed);
  if (sentences.length === 0) {
    sentences.push(`The retention of some queues is too short: ${listNames([], total)}.`);
  } else if (total > sentences.length) {
    sentences.push(`The same applies to ${total - sentences.length} more.`);
  }
  const text = [...sentences, advice].join(' ');
  return total > 0 ? [{ level: 'notice', about: 'dead-letter queues', text }] : [];
}
