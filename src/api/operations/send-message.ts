import { hasExtendedLimits } from '../../postgres/stores/actor.ts';
import { SqsError } from '../../sqs/errors.ts';
import { requireMessage } from '../../sqs/message-input.ts';
import { sendMessage as shapes } from '../../sqs/shapes/messages.ts';
import { defineQueueOperation } from './operation.ts';
import { toSendResult } from './send-outcomes.ts';

export const sendMessage = defineQueueOperation({
  action: 'SendMessage',
  shapes,
  async run(context, queue, input) {
    const target =
      input.DelaySeconds && hasExtendedLimits(context.actor())
        ? { ...queue, delayLimitSeconds: queue.extendedDelayLimitSeconds }
        : queue;
    const { message, checksums } = requireMessage(target, context, input);
    const [sent] = await queue.home.messages.send(queue, [message]);
    const answer = toSendResult(sent, message.sizeBytes, false);
    if (answer instanceof SqsError) {
      throw answer;
    }
    return { ...checksums, ...answer };
  },
});
