import { purgeQueue as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';

export const purgeQueue = defineQueueOperation({
  action: 'PurgeQueue',
  shapes,
  async run(context, queue) {
    await context.queues.change(queue, () => context.databases.purgeQueue(queue, context.actor()));
    return {};
  },
});
