import type { Access } from '../../../access/access.ts';
import { findMessage } from '../../../postgres/stores/find-message.ts';
import { isAllowed } from '../console-app.ts';
import type { ConsoleDatabase } from '../databases/console-database.ts';
import type { MessageLocation } from '../shapes.ts';

/** Finds a message in any queue or archive whose messages the caller may view. */
export async function locateMessage(
  { engine: { databases }, namesakes }: ConsoleDatabase,
  access: Access,
  messageId: string,
): Promise<MessageLocation> {
  const results = await databases.queryAll(async ({ name, statements }) => ({
    ...(await findMessage(statements, messageId)),
    database: name,
  }));
  let best: MessageLocation['found'] = null;
  for (const { found, database } of results) {
    if (found?.accountId !== access.accountId) {
      continue;
    }
    const { accountId, ...location } = found;
    const queueName = (await namesakes.namesIn(accountId))(database, location.queueName);
    const queue = await namesakes.findQueue({ accountId, name: queueName });
    if (queue !== undefined && isAllowed(access, 'ReceiveMessage', queue)) {
      const otherDatabase = database === queue.home.name ? null : database;
      // During a transfer, both databases have the message.
      if (best === null || otherDatabase === null) {
        best = { ...location, queueName, otherDatabase };
      }
    }
  }
  const wereAllSearched =
    results.length === databases.all.length && results.every(({ isComplete }) => isComplete);
  return { found: best, isComplete: best !== null || wereAllSearched };
}
