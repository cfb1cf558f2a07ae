import { queueUrl, requireQueueName } from '../../sqs/queue-address.ts';
import { requireStorableAttributes } from '../../sqs/queue-attributes.ts';
import { createQueue as shapes } from '../../sqs/shapes/queues.ts';
import { storableTags } from '../../sqs/tags.ts';
import { defineOperation } from './operation.ts';

export const createQueue = defineOperation({
  action: 'CreateQueue',
  shapes,
  async run(context, { QueueName, Attributes: attributes = {}, tags = {} }) {
    requireStorableAttributes(attributes);
    const address = { accountId: context.access.accountId, name: requireQueueName(QueueName) };
    const tagChange = { keys: Object.keys(tags), tags };
    // As on AWS, a new queue's tags also count as its resource tags.
    const queue = { ...address, tags };
    context.access.require('CreateQueue', queue, tagChange);
    if (tagChange.keys.length > 0) {
      context.access.require('TagQueue', queue, tagChange);
    }
    await context.databases.createQueue(
      address,
      {
        attributes,
        tags: storableTags(tags),
        cooldownSeconds: context.deletedNameCooldownSeconds,
      },
      context.actor(),
    );
    context.queue = address;
    return { QueueUrl: queueUrl(context.baseUrl(), address) };
  },
});
