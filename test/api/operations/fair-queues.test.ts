import { expect, it, vi } from 'vitest';
import { backlogOf } from '../../sql/reporting/reports.ts';
import { describeOverBothProtocols, queueName } from '../../support/both-protocols.ts';

describeOverBothProtocols('A standard queue with message groups', (sqs) => {
  it('gives the messages of a quiet group before those of a noisy one', async () => {
    const queueUrl = await sqs.createQueue();
    const sendTen = (MessageGroupId: string) =>
      sqs.client.sendMessageBatch({
        QueueUrl: queueUrl,
        Entries: Array.from({ length: 10 }, (_, index) => ({
          Id: `${index}`,
          MessageBody: MessageGroupId,
          MessageGroupId,
        })),
      });
    await Promise.all(Array.from({ length: 20 }, () => sendTen('noisy')));
    await sqs.send(queueUrl, 'quiet, sent before', { MessageGroupId: 'quiet' });
    await vi.waitFor(
      async () => {
        const { noisy_groups } = await backlogOf(sqs.database.pool, queueName(queueUrl));
        expect(noisy_groups).toBe(1);
      },
      { timeout: 60_000, interval: 50 },
    );
    await sqs.send(queueUrl, 'quiet, sent after', { MessageGroupId: 'quiet' });
    await sqs.send(queueUrl, 'without a group');

    // In any order, since they may share a statement.
    const bodies: (string | undefined)[] = [];
    await vi.waitFor(
      async () => {
        bodies.push((await sqs.receiveOne(queueUrl)).Body);
        const quiet = bodies.filter((body) => body !== 'noisy').sort();
        expect(quiet).toEqual(['quiet, sent after', 'quiet, sent before', 'without a group']);
      },
      { timeout: 60_000, interval: 10 },
    );
    expect(bodies.length).toBeLessThan(10);

    const received = await sqs.receive(queueUrl, {
      MaxNumberOfMessages: 10,
      MessageSystemAttributeNames: ['All'],
      AttributeNames: ['All'],
    });
    expect(received).toHaveLength(10);
    expect(received[0]?.Attributes).toMatchObject({ MessageGroupId: 'noisy' });
  });
});
