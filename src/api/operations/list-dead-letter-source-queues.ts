import { listDeadLetterSourceQueues as shapes } from '../../sqs/shapes/queues.ts';
import { defineQueueOperation } from './operation.ts';
import { pageOfQueues } from './queue-pages.ts';

export const listDeadLetterSourceQueues = defineQueueOperation({
  action: 'ListDeadLetterSourceQueues',
  shapes,
  async run(context, queue, paging) {
    const { urls, ...next } = await pageOfQueues(context, queue.accountId, paging, (page) =>
      context.databases.listDeadLetterSourceNames(queue, page),
    );
    return { ...(urls && { queueUrls: urls }), ...next };
  },
});
