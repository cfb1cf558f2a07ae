import type { Schedule } from '../../client/index.ts';
import { Trunkline } from '../../client/index.ts';
import type { QueueDatabase } from '../../engine/queue-database.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import { Topics } from '../../engine/topics/topics.ts';

export interface LocatedSchedule {
  home: QueueDatabase;
  schedule: Schedule;
}

/** Returns the schedules of this name. SQL callers can use a name once in each database. */
export async function findSchedules(
  databases: Databases,
  scheduleName: string,
): Promise<LocatedSchedule[]> {
  const found: LocatedSchedule[] = [];
  for (const home of databases.all) {
    const schedule = await new Trunkline(home.pools.requests).getSchedule({ scheduleName });
    if (schedule !== undefined) {
      found.push({ home, schedule });
    }
  }
  return found;
}

/**
 * Returns the database in which to store a schedule. A topic's schedule must be with the topic. A queue's stays where
 * it is, or starts in the main database, and reaches its queue through a forwarding queue.
 *
 * @throws {Error} from the database if one is unreachable
 */
export async function homeForSchedule(
  databases: Databases,
  accountId: string,
  topicName: string | undefined,
  present: Pick<LocatedSchedule, 'home'> | undefined,
): Promise<QueueDatabase> {
  if (topicName === undefined) {
    return present?.home ?? databases.main;
  }
  const topic = await new Topics(databases).find({ accountId, name: topicName });
  return topic?.home ?? databases.main;
}

/** Two databases have no common transaction, so a schedule that moved between them could run twice or not at all. */
export const otherDatabaseProblem =
  'The topic is in another database than the existing schedule. Delete the schedule first.';
