import { listQueues as shapes } from '../../sqs/shapes/queues.ts';
import { defineOperation } from './operation.ts';
import { pageOfQueues } from './queue-pages.ts';

export const listQueues = defineOperation({
  action: 'ListQueues',
  shapes,
  async run(context, { QueueNamePrefix = '', ...paging }) {
    const { accountId } = context.access;
    context.access.require('ListQueues', { accountId, name: '' });
    const { urls, ...next } = await pageOfQueues(context, accountId, paging, (page) =>
      context.databases.listQueueNames({ accountId, prefix: QueueNamePrefix, ...page }),
    );
    return { ...(urls && { QueueUrls: urls }), ...next };
  },
});
