import type { Access } from '../../../access/access.ts';
import { isAllowed } from '../console-app.ts';
import type { ConsoleDatabase } from '../databases/console-database.ts';
import type { FollowedMessage } from '../shapes.ts';
import { locateMessage } from './locate-message.ts';
import { listPausedGroups } from './message-groups.ts';
import { hasArchive, readMessages } from './messages.ts';
import { findNewerJob } from './newer-job.ts';

interface Place {
  queueName: string;
  isArchived: boolean;
}

/** A message can move between finding and reading it. */
const maxTries = 3;

/**
 * Returns a message from whichever queue or archive has it now.
 *
 * @param lastQueueName is searched if the ID alone does not lead to the message, as with one from before 0.8.0
 */
export async function followMessage(
  database: ConsoleDatabase,
  access: Access,
  { messageId, lastQueueName }: { messageId: string; lastQueueName: string | undefined },
  signal: AbortSignal,
): Promise<FollowedMessage> {
  const read = async ({ queueName, isArchived }: Place): Promise<FollowedMessage['stored']> => {
    const address = { accountId: access.accountId, name: queueName };
    const queue = await database.namesakes.findQueue(address);
    if (queue === undefined || !isAllowed(access, 'ReceiveMessage', queue)) {
      return null;
    }
    const { statements } = queue.home;
    if (isArchived && !(await hasArchive(statements, queue))) {
      return null;
    }
    const filter = { id: messageId, ...(isArchived && { state: 'archived' as const }) };
    const query = { ...filter, newest: true, byAge: true, running: false, limit: 1 };
    const [message] = (await readMessages(statements, queue, query, signal)).messages;
    if (message === undefined) {
      return null;
    }
    const [totals] = await statements.run<{ firstSentAt: string; totalAttempts: number }>(
      `select trunkline._iso_time(first_sent_at) as "firstSentAt", total_attempts as "totalAttempts"
      from trunkline._look_for_message(trunkline._require_queue($1), $2, $3, $3, statement_timestamp())`,
      [queue.id, message.messageId, message.id],
    );
    const { messageGroupId } = message;
    const [groupPause = null] =
      messageGroupId && !isArchived
        ? (await listPausedGroups(statements, queue, messageGroupId)).groups
        : [];
    const newerJob = await findNewerJob(database, access, queue, message);
    return totals ? { queueName, message, ...totals, groupPause, newerJob } : null;
  };

  for (let tries = 1; ; tries += 1) {
    const location = await locateMessage(database, access, messageId);
    const place = location.found?.otherDatabase === null ? location.found : undefined;
    let stored = place ? await read(place) : null;
    if (place === undefined && lastQueueName !== undefined) {
      stored =
        (await read({ queueName: lastQueueName, isArchived: false })) ??
        (await read({ queueName: lastQueueName, isArchived: true }));
    }
    if (stored !== null || place === undefined || tries === maxTries) {
      return { ...location, stored };
    }
  }
}
