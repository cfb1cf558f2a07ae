import { expect, it, onTestFinished } from 'vitest';
import { Trunkline } from '../../../src/client/index.ts';
import { useDatabase } from '../../support/database.ts';
import { call } from '../../support/plain-requests.ts';
import { openServer } from '../../support/server.ts';
import { openParty } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { onlyItem } from '../../support/values.ts';

const database = useDatabase();
const trunkline = new Trunkline(database.pool);

it.each([
  [{ FifoQueue: true, ContentBasedDeduplication: true }, { maxInFlight: 1 }],
  [{}, { maxInFlight: 1, maxInFlightPerGroup: 1 }],
])(
  'cancels a message in flight unless it is locked, and frees its place: %o',
  async (type, limits) => {
    const queueName = await createQueue(database.pool, type);
    await trunkline.setQueueLimits({ queueName, ...limits });
    await trunkline.setArchiveRetention({ queueName, retentionSeconds: 3_600 });
    const entries = ['a', 'b'].map((messageBody) => ({ messageBody, messageGroupId: 'group' }));
    await trunkline.sendMessageBatch({ queueName, entries });
    const { messageId, receiptHandle } = onlyItem(await trunkline.receiveMessages({ queueName }));
    const cancel = async (): Promise<string> =>
      onlyItem(await trunkline.cancelMessages({ queueName, messageIds: [messageId] })).outcome;

    const consumer = await openParty(database);
    await consumer.begin();
    await trunkline.deleteMessage({ queueName, receiptHandle }, consumer.client);
    expect(await cancel()).toBe('locked');
    await consumer.rollback();
    expect(await trunkline.receiveMessages({ queueName })).toEqual([]);

    expect([await cancel(), await cancel()]).toEqual(['discarded', 'not_found']);
    expect(await trunkline.messageStatus({ queueName, messageId })).toMatchObject({
      state: 'discarded',
    });
    expect(await trunkline.receiveMessages({ queueName })).toMatchObject([{ body: 'b' }]);
  },
);

it('frees the key of a canceled message', async () => {
  const queueName = await createQueue(database.pool);
  const request = { queueName, messageKey: 'key', messageBody: 'a', delaySeconds: 86_400 };
  const { messageId } = await trunkline.sendKeyedMessage(request);
  await trunkline.cancelMessages({ queueName, messageIds: [messageId] });
  expect(await trunkline.sendKeyedMessage(request)).toMatchObject({ outcome: 'sent' });
});

it.each([{}, { FifoQueue: true, ContentBasedDeduplication: true }])(
  'lets an SQS client delete a canceled message, but not change its visibility: %o',
  async (type) => {
    const queueName = await createQueue(database.pool, type);
    await trunkline.sendMessage({ queueName, messageBody: 'a', messageGroupId: 'group' });
    const { messageId, receiptHandle } = onlyItem(await trunkline.receiveMessages({ queueName }));
    await trunkline.cancelMessages({ queueName, messageIds: [messageId] });
    const { url, close } = await openServer(database.url);
    onTestFinished(close);
    const input = { QueueUrl: `${url}/000000000000/${queueName}`, ReceiptHandle: receiptHandle };
    const changed = await call(url, 'ChangeMessageVisibility', { ...input, VisibilityTimeout: 5 });
    expect([changed.status, (await call(url, 'DeleteMessage', input)).status]).toEqual([400, 200]);
  },
);
