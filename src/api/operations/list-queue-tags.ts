import { listQueueTags as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';

export const listQueueTags = defineQueueOperation({
  action: 'ListQueueTags',
  shapes,
  async run(_context, queue) {
    const tags = await queue.home.store.listQueueTags(queue);
    return Object.keys(tags).length > 0 ? { Tags: tags } : {};
  },
});
