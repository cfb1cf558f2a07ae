import { contention } from '../../postgres/contention/contention.ts';
import { retryWhileBusy } from '../../postgres/contention/retries.ts';
import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { Queue } from '../../postgres/stores/queue-store.ts';
import type { MessageToSend } from '../../sqs/message-input.ts';

/**
 * Waits for what is on the detour of a queue now, in the groups of messages to send, so that these do not come before
 * it.
 *
 * @throws {SqsError} ServiceUnavailable when it stays there, as for a group that is locked
 */
export async function waitForDetour(
  statements: StatementRunner,
  queue: Queue,
  messages: readonly MessageToSend[],
): Promise<void> {
  const groupIds = messages.map(({ groupId }) => groupId);
  let lastId: string | null = null;
  const [outcome] = await retryWhileBusy([groupIds], {
    lock: contention.messageGroup,
    async run() {
      const [row] = await statements.run<{ id: string | null }>(
        'select trunkline._last_on_detour($1, $2, $3) as id',
        [queue.id, groupIds, lastId],
      );
      const id = row?.id ?? null;
      lastId ??= id;
      return [id === null ? 'passed' : 'busy'];
    },
    busy: 'busy',
  });
  if (outcome === 'busy') {
    throw contention.messageGroup.error();
  }
}
