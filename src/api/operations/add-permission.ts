import { addPermission as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';

export const addPermission = defineQueueOperation({
  action: 'AddPermission',
  shapes,
  async run(context, queue, { Label: label, AWSAccountIds: accountIds, Actions: actions }) {
    const { region } = context;
    await context.queues.change(queue, (store) =>
      store.addPermission(queue, { region, label, accountIds, actions }, context.actor()),
    );
    return {};
  },
});
