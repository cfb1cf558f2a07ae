import { readArchiveStatus } from '../../admin/archive-status.ts';
import type { LocatedQueue } from '../../engine/queue-database.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import { remark } from '../terminal/output.ts';

/** A search reads only the queue's home, so a message processed before a move would seem to be lost. */
export async function warnOfOtherArchives(
  queue: LocatedQueue,
  databases: Databases,
): Promise<void> {
  const { elsewhere } = await readArchiveStatus(databases, queue);
  for (const { database, messageCount } of elsewhere) {
    if (messageCount > 0) {
      remark(
        `Not searched: ${messageCount} archived in the database ${database} before the queue moved. Use archived_messages and replay_messages there, in SQL.`,
      );
    }
  }
}
