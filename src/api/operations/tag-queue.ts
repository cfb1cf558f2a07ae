import { tagQueue as shapes } from '../../sqs/shapes/queues.ts';
import { storableTags } from '../../sqs/tags.ts';
import { defineQueueOperation } from './operation.ts';

export const tagQueue = defineQueueOperation({
  action: 'TagQueue',
  shapes,
  tagChange: ({ Tags: tags = {} }) => ({ keys: Object.keys(tags), tags }),
  async run(context, queue, { Tags: tags = {} }) {
    await context.queues.change(queue, (store) =>
      store.tagQueue(queue, storableTags(tags), context.actor()),
    );
    return {};
  },
});
