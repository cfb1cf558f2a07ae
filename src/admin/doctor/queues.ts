import { type NotNull, sql } from 'kysely';
import type { Pool } from 'pg';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import { duration } from '../duration.ts';
import type { Outcomes } from '../outcomes.ts';
import { describeOutcomes, isMostlyFailing } from '../outcomes.ts';
import { lastHourOutcomes } from '../queue-health.ts';
import { listNames, maySee } from '../viewer.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

const maxNamed = 10;

/** Keeps each statement far below the statement timeout. */
const queuesPerRead = 1_000;

/** The console repeats the checks every few seconds. With this, it reads 10,000 queues once in five minutes. */
const reuseMsPerQueue = 30;

/** Fewer queues than this are cheap enough to read every time. */
const minQueuesForReuse = 200;

interface Queue extends QueueAddress {
  unattendedSeconds: number | null;
  lastHour: Outcomes;
}

const readings = new WeakMap<Pool, Promise<Queue[]>>();

async function readQueues(pool: Pool): Promise<Queue[]> {
  const queues: Queue[] = [];
  for (;;) {
    const { accountId = '', name = '' } = queues.at(-1) ?? {};
    const page = await typedDatabase(pool)
      .selectFrom('trunkline.queue_backlog')
      .select([
        'account_id as accountId',
        'queue_name as name',
        sql<number | null>`extract(epoch from unattended_for)::float8`.as('unattendedSeconds'),
        lastHourOutcomes.as('lastHour'),
      ])
      .where(sql<boolean>`(account_id, queue_name) > (${accountId}, ${name})`)
      .orderBy('account_id')
      .orderBy('queue_name')
      .limit(queuesPerRead)
      .$narrowType<{ accountId: NotNull; name: NotNull }>()
      .execute();
    queues.push(...page);
    if (page.length < queuesPerRead) {
      return queues;
    }
  }
}

/** All viewers of a database share one reading, because it takes time in proportion to the number of queues. */
function recentQueues(pool: Pool): Promise<Queue[]> {
  let reading = readings.get(pool);
  if (reading === undefined) {
    reading = readQueues(pool);
    readings.set(pool, reading);
    const forget = () => readings.delete(pool);
    reading.then(({ length }) => {
      if (length < minQueuesForReuse) {
        forget();
      } else {
        setTimeout(forget, length * reuseMsPerQueue).unref();
      }
    }, forget);
  }
  return reading;
}

/** These are notices, because a consumer may run only now and then, and the database itself is in order. */
export async function checkConsumers({ pool, viewer }: CheckedDatabase): Promise<Finding[]> {
  const queues = await recentQueues(pool);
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
