import { untagQueue as shapes } from '../../sqs/shapes/queues.ts';
import { storableTagKeys } from '../../sqs/tags.ts';
import { defineQueueOperation } from './operation.ts';

export const untagQueue = defineQueueOperation({
  action: 'UntagQueue',
  shapes,
  tagChange: ({ TagKeys: keys = [] }) => ({ keys }),
  async run(context, queue, { TagKeys: keys = [] }) {
    await context.queues.change(queue, (store) =>
      store.untagQueue(queue, storableTagKeys(keys), context.actor()),
    );
    return {};
  },
});
