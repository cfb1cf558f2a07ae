import { type NotNull, sql } from 'kysely';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { duration } from '../duration.ts';
import { describeOutcomes, isMostlyFailing } from '../outcomes.ts';
import { lastHourOutcomes } from '../queue-health.ts';
import { listNames, maySee } from '../viewer.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

const maxNamed = 10;

/** These are notices, because a consumer may run only now and then, and the database itself is in order. */
export async function checkConsumers({ pool, viewer }: CheckedDatabase): Promise<Finding[]> {
  const queues = await typedDatabase(pool)
    .selectFrom('trunkline.queue_backlog')
    .select([
      'account_id as accountId',
      'queue_name as name',
      sql<number | null>`extract(epoch from unattended_for)::float8`.as('unattendedSeconds'),
      lastHourOutcomes.as('lastHour'),
    ])
    .orderBy('account_id')
    .orderBy('queue_name')
    .$narrowType<{ accountId: NotNull; name: NotNull }>()
    .execute();
  type Queue = (typeof queues)[number];
  const list = (found: Queue[], describe: (queue: Queue) => string): string => {
    const shown = found.filter((queue) => maySee(viewer, 'queue', queue)).slice(0, maxNamed);
    return listNames(
      shown.map((queue) => `${queue.name} (${describe(queue)})`),
      found.length,
    );
  };
  const unattended = queues.filter(({ unattendedSeconds }) => unattendedSeconds !== null);
  const failing = queues.filter(({ lastHour }) => isMostlyFailing(lastHour));
  return [
    unattended.length > 0 &&
      `Nobody receives from these queues: ${list(unattended, (queue) => `for ${duration(queue.unattendedSeconds)}`)}. Messages are ready. Start their consumers, or add some if all are busy.`,
    failing.length > 0 &&
      `These queues fail more often than they succeed: ${list(failing, (queue) => describeOutcomes(queue.lastHour))}. \`trunkline peek\` shows the errors of retrying messages and dead letters.`,
  ].flatMap((text) => (text ? [{ level: 'notice', about: 'consumers', text }] : []));
}
