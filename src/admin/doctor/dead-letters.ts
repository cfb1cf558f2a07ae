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
import type { CheckedDatabase, Finding, Subject } from './finding.ts';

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
  const shownSlow = slow.filter(isShown);
  return [
    ...toFindings(shownShort.map(describeShortRetention), {
      summary: 'These queues have a longer retention than their dead-letter queues',
      subjects: shownShort.map(({ source }) => toSubject(source)),
      total: short.length,
      advice: shortRetentionAdvice,
    }),
    ...toFindings(shownSlow.map(describeSlowRetries), {
      summary:
        'In these queues, the visibility timeout times maxReceiveCount exceeds the retention',
      subjects: shownSlow.map(toSubject),
      total: slow.length,
      advice: slowRetriesAdvice,
    }),
  ];
}

function toSubject({ accountId, name }: QueueAddress): Subject {
  return { kind: 'queue', accountId, name };
}

function toFindings(shown: readonly string[], all: NonNullable<Finding['list']>): Finding[] {
  const { total, advice } = all;
  const list = { ...all, subjects: all.subjects.slice(0, maxNamed) };
  const sentences = shown.slice(0, maxNamed);
  if (sentences.length === 0) {
    sentences.push(`The retention of some queues is too short: ${listNames([], total)}.`);
  } else if (total > sentences.length) {
    sentences.push(`The same applies to ${total - sentences.length} more.`);
  }
  const text = [...sentences, advice].join(' ');
  return total > 0 ? [{ level: 'notice', about: 'dead-letter queues', text, list }] : [];
}
