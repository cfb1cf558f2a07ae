import { expect, it } from 'vitest';
import { type ReceiptRequest, Trunkline } from '../../src/client/index.ts';
import { useDatabase } from '../support/database.ts';
import { requireDefined } from '../support/values.ts';

const trunkline = new Trunkline(useDatabase().pool);

async function receive(queueName: string): Promise<ReceiptRequest> {
  const [message] = await trunkline.receiveMessages({ queueName });
  return { queueName, receiptHandle: requireDefined(message).receiptHandle };
}

/** Sends a message to a new queue, and returns its ID and a function that reads its phase. */
async function send(queueName: string, retentionSeconds: number, delaySeconds = 0) {
  await trunkline.createQueue({ queueName });
  await trunkline.setArchiveRetention({ queueName, retentionSeconds });
  const { messageId } = await trunkline.sendMessage({ queueName, messageBody: 'a', delaySeconds });
  const phase = async () => (await trunkline.messageStatus({ queueName, messageId })).phase;
  return { phase, selection: { queueName, messageIds: [messageId] } };
}

it('follows a message through a delay and a retry to its end', async () => {
  const { phase, selection } = await send('retried', 3_600, 60);
  expect(await phase()).toBe('queued');
  await trunkline.expediteMessages(selection);
  await trunkline.releaseMessage(await receive('retried'));
  expect(await phase()).toBe('queued');
  const first = await receive('retried');
  expect(await phase()).toBe('running');
  await trunkline.failMessage({ ...first, error: 'Disk full', retryInSeconds: 60 });
  expect(await phase()).toBe('retrying');
  await trunkline.expediteMessages(selection);
  expect(await phase()).toBe('retrying');
  const second = await receive('retried');
  expect(await phase()).toBe('running');
  await trunkline.deleteMessage(second);
  expect(await phase()).toBe('done');
});

it('does not take the deletion of a dead letter for a success', async () => {
  await trunkline.createQueue({ queueName: 'failed' });
  await trunkline.setArchiveRetention({ queueName: 'failed', retentionSeconds: 3_600 });
  const { phase } = await send('failing', 3_600);
  await trunkline.setQueueAttributes({
    queueName: 'failing',
    attributes: { RedrivePolicy: { deadLetterTargetArn: 'failed', maxReceiveCount: 1 } },
  });
  await trunkline.failMessage({ ...(await receive('failing')), error: 'Disk full' });
  expect(await phase()).toBe('dead_lettered');
  await trunkline.deleteMessage(await receive('failed'));
  expect(await phase()).toBe('dead_lettered');
});

it('is unknown after a discard, and after a success without an archive', async () => {
  const discarded = await send('discarded', 3_600);
  await trunkline.discardMessages(discarded.selection);
  const unarchived = await send('unarchived', 0);
  await trunkline.deleteMessage(await receive('unarchived'));
  expect([await discarded.phase(), await unarchived.phase()]).toEqual(['unknown', 'unknown']);
});
