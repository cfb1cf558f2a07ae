import { deleteQueue as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';

export const deleteQueue = defineQueueOperation({
  action: 'DeleteQueue',
  shapes,
  async run(context, queue) {
    await context.queues.change(queue, () => context.databases.deleteQueue(queue, context.actor()));
    return {};
  },
});
