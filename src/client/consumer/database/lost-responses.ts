import type { Message } from '../../requests/message.ts';
import { statements } from '../../requests/statements.ts';
import { call } from '../../shared/call.ts';
import type { Executor } from '../../shared/executor.ts';
import { type MessageStatusRow, phaseOf } from '../../shared/messages/message-status.ts';
import { unlessUnavailable } from './unavailable.ts';

/**
 * Finds out whether a call whose response was lost has dead-lettered its message.
 *
 * @param untilMs from this time on, another consumer could have done so with the same receive count
 */
export async function wasDeadLettered(
  executor: Executor,
  queueName: string,
  { messageId, receiveCount }: Message,
  untilMs: number,
): Promise<boolean> {
  if (performance.now() >= untilMs) {
    return false;
  }
  const [status] =
    (await unlessUnavailable(
      call<MessageStatusRow>(executor, statements.messageStatus, [queueName, messageId]),
    )) ?? [];
  return (
    status?.receive_count === receiveCount &&
    phaseOf(status) === 'dead_lettered' &&
    performance.now() < untilMs
  );
}
