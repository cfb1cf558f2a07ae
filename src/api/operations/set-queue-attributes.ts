import { requireStorableAttributes } from '../../sqs/queue-attributes.ts';
import { setQueueAttributes as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';

export const setQueueAttributes = defineQueueOperation({
  action: 'SetQueueAttributes',
  shapes,
  async run(context, queue, { Attributes = {} }) {
    requireStorableAttributes(Attributes);
    const { databases } = context;
    await databases.routeDeadLetters(queue.home, Attributes['RedrivePolicy']);
    await context.queues.change(queue, (store) =>
      store.setQueueAttributes(queue, Attributes, context.actor()),
    );
    await databases.reconcile([queue]);
    return {};
  },
});
