import { removePermission as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';

export const removePermission = defineQueueOperation({
  action: 'RemovePermission',
  shapes,
  async run(context, queue, { Label: label }) {
    await context.queues.change(queue, (store) =>
      store.removePermission(queue, label, context.actor()),
    );
    return {};
  },
});
