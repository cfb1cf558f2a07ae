import { expect, it } from 'vitest';
import { describeOverBothProtocols, refusal, timed } from '../../support/both-protocols.ts';
import { useWaitingPolls } from '../../support/server-events.ts';
import { requireDefined } from '../../support/values.ts';

const { timeoutsMs, untilWaiting } = useWaitingPolls();

describeOverBothProtocols('Long polling', (sqs) => {
  const wait = { WaitTimeSeconds: 20 };

  /** Returns the bodies that a waiting poll receives after some work. */
  async function answeredAfter(
    url: string,
    work: () => Promise<unknown>,
  ): Promise<(string | undefined)[]> {
    const poll = sqs.receive(url, wait);
    await untilWaiting(url);
    await work();
    return (await poll).map(({ Body }) => Body);
  }

  it('waits for the given time, and returns empty then', async () => {
    const url = await sqs.createQueue();
    const { answer, tookMs } = await timed(() => sqs.receive(url, { WaitTimeSeconds: 1 }));
    expect(answer).toEqual([]);
    expect(tookMs).toBeGreaterThanOrEqual(990);
    expect(Math.max(...timeoutsMs(url))).toBeLessThanOrEqual(1_000);
  });

  it('does not wait when there are messages, also fewer than asked for', async () => {
    const url = await sqs.createQueue();
    await sqs.send(url, 'x');
    expect(await sqs.receive(url, { ...wait, MaxNumberOfMessages: 10 })).toHaveLength(1);
    expect(timeoutsMs(url)).toEqual([]);
  });

  it('waits for the time of the queue unless the receive has its own', async () => {
    const url = await sqs.createQueue({ ReceiveMessageWaitTimeSeconds: '1' });
    expect(await sqs.receive(url, { WaitTimeSeconds: 0 })).toEqual([]);
    expect(timeoutsMs(url)).toEqual([]);
    const byQueue = await timed(() => sqs.receive(url));
    expect(byQueue.answer).toEqual([]);
    expect(byQueue.tookMs).toBeGreaterThanOrEqual(990);
  });

  it('returns when a message is sent', async () => {
    const url = await sqs.createQueue();
    const bodies = await answeredAfter(url, () => sqs.send(url, 'x'));
    expect(bodies).toEqual(['x']);
  });

  it('returns when a batch is sent', async () => {
    const url = await sqs.createQueue();
    const bodies = await answeredAfter(url, () =>
      sqs.client.sendMessageBatch({
        QueueUrl: url,
        Entries: [{ Id: 'a', MessageBody: 'x' }],
      }),
    );
    expect(bodies).toEqual(['x']);
  });

  it('returns when the timeout of a message is changed to 0', async () => {
    const url = await sqs.createQueue({ VisibilityTimeout: '600' });
    await sqs.send(url, 'x');
    const message = await sqs.receiveOne(url);
    const bodies = await answeredAfter(url, () => sqs.change(url, message, 0));
    expect(bodies).toEqual(['x']);
  });

  it('returns when the timeout of a message is changed to 0 in a batch', async () => {
    const url = await sqs.createQueue({ VisibilityTimeout: '600' });
    await sqs.send(url, 'x');
    const { ReceiptHandle } = await sqs.receiveOne(url);
    const bodies = await answeredAfter(url, () =>
      sqs.client.changeMessageVisibilityBatch({
        QueueUrl: url,
        Entries: [{ Id: 'a', ReceiptHandle, VisibilityTimeout: 0 }],
      }),
    );
    expect(bodies).toEqual(['x']);
  });

  it('returns when a delayed message is due', async () => {
    const url = await sqs.createQueue();
    const { answer: bodies, tookMs } = await timed(() =>
      answeredAfter(url, () => sqs.send(url, 'x', { DelaySeconds: 1 })),
    );
    expect(bodies).toEqual(['x']);
    expect(tookMs).toBeGreaterThanOrEqual(990);
  });

  it('fails when the queue is deleted', async () => {
    const url = await sqs.createQueue();
    const poll = refusal(sqs.receive(url, wait));
    await untilWaiting(url);
    await sqs.client.deleteQueue({ QueueUrl: url });
    expect(await poll).toMatchObject({ code: 'AWS.SimpleQueueService.NonExistentQueue' });
  });

  it('returns one message to one of several waiting polls', async () => {
    const url = await sqs.createQueue();
    const polls = [1, 2, 3].map(() => sqs.receive(url, wait));
    await untilWaiting(url, 3);
    await sqs.send(url, 'x');
    expect(await Promise.race(polls)).toHaveLength(1);
    await untilWaiting(url, 2);
    await sqs.send(url, 'y');
    await sqs.send(url, 'z');
    const bodies = (await Promise.all(polls)).flat().map(({ Body }) => Body);
    expect(bodies.toSorted()).toEqual(['x', 'y', 'z']);
  });

  it('returns to every waiting poll when there is a message for each', async () => {
    const url = await sqs.createQueue();
    const polls = Array.from({ length: 8 }, () => sqs.receive(url, wait));
    await untilWaiting(url, 8);
    await sqs.client.sendMessageBatch({
      QueueUrl: url,
      Entries: polls.map((_, index) => ({ Id: `${index}`, MessageBody: 'x' })),
    });
    const answers = await Promise.all(polls);
    const ids = answers.map(([message]) => requireDefined(message?.MessageId));
    expect(new Set(ids).size).toBe(8);
  });

  it('does not return for messages of another queue', async () => {
    const url = await sqs.createQueue();
    const otherUrl = await sqs.createQueue();
    const poll = timed(() => sqs.receive(url, { WaitTimeSeconds: 1 }));
    await sqs.send(otherUrl, 'x');
    const { answer, tookMs } = await poll;
    expect(answer).toEqual([]);
    expect(tookMs).toBeGreaterThanOrEqual(990);
  });
});
