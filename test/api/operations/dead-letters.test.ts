import { expect, it } from 'vitest';
import { describeOverBothProtocols, queueName, refusal } from '../../support/both-protocols.ts';
import { useWaitingPolls } from '../../support/server-events.ts';
import { call, type SqlReceived } from '../../support/sql-api-calls.ts';
import { onlyItem, requireDefined } from '../../support/values.ts';

const { untilWaiting } = useWaitingPolls();

const kinds = [
  { kind: 'standard', suffix: '', fifo: {}, group: {} },
  {
    kind: 'FIFO',
    suffix: '.fifo',
    fifo: { FifoQueue: 'true', ContentBasedDeduplication: 'true' },
    group: { MessageGroupId: 'group' },
  },
] as const;

describeOverBothProtocols('Dead-letter queues', (sqs) => {
  const all = { MessageSystemAttributeNames: ['All' as const], AttributeNames: ['All' as const] };

  async function createQueues({ suffix, fifo }: (typeof kinds)[number], maxReceiveCount = 1) {
    const name = `${sqs.protocol}-${crypto.randomUUID()}`;
    const target = await sqs.createQueue(fifo, `${name}-dead${suffix}`);
    const targetArn = requireDefined((await sqs.attributes(target))['QueueArn']);
    const source = await sqs.createQueue(
      {
        ...fifo,
        VisibilityTimeout: '0',
        RedrivePolicy: JSON.stringify({ deadLetterTargetArn: targetArn, maxReceiveCount }),
      },
      `${name}${suffix}`,
    );
    const sourceArn = requireDefined((await sqs.attributes(source))['QueueArn']);
    return { source, sourceArn, target };
  }

  it.each(kinds)(
    'get what was received too often, with all that a $kind queue keeps of it',
    async (kind) => {
      const { source, sourceArn, target } = await createQueues(kind, 2);
      const MessageId = await sqs.send(source, 'dead', {
        ...kind.group,
        MessageAttributes: { Foo: { DataType: 'String', StringValue: 'Bar' } },
        MessageSystemAttributes: {
          AWSTraceHeader: {
            DataType: 'String',
            StringValue: 'Root=1-5759e988-bd862e3fe1be46a994272793;Sampled=1',
          },
        },
      });
      const received = [await sqs.receiveOne(source, all), await sqs.receiveOne(source, all)];
      expect(await sqs.receive(source, all)).toEqual([]);
      const dead = await sqs.receiveOne(target, { ...all, MessageAttributeNames: ['All'] });
      expect(dead).toMatchObject({
        MessageId,
        Body: 'dead',
        MessageAttributes: { Foo: { StringValue: 'Bar' } },
      });
      const [before, after] = [
        requireDefined(received[1]?.Attributes),
        requireDefined(dead.Attributes),
      ];
      expect(after).toMatchObject({
        ApproximateReceiveCount: '3',
        DeadLetterQueueSourceArn: sourceArn,
        AWSTraceHeader: before['AWSTraceHeader'],
        ApproximateFirstReceiveTimestamp: before['ApproximateFirstReceiveTimestamp'],
        SenderId: before['SenderId'],
      });
      expect(before).not.toHaveProperty('DeadLetterQueueSourceArn');
      if (kind.kind === 'standard') {
        expect(after.SentTimestamp).toBe(before.SentTimestamp);
      } else {
        expect(Number(after.SentTimestamp)).toBeGreaterThan(Number(before.SentTimestamp));
        expect(after).toMatchObject({ MessageGroupId: 'group', MessageDeduplicationId: MessageId });
        expect(requireDefined(after.SequenceNumber) > requireDefined(before.SequenceNumber)).toBe(
          true,
        );
      }
      expect(await sqs.counts(source)).toEqual({ visible: 0, inFlight: 0, delayed: 0 });
      expect(await sqs.counts(target)).toEqual({ visible: 0, inFlight: 1, delayed: 0 });
      await sqs.delete(target, dead);
      expect(await sqs.counts(target)).toEqual({ visible: 0, inFlight: 0, delayed: 0 });
    },
  );

  it.each(kinds)('wake a poll that waits at a $kind queue', async (kind) => {
    const { source, target } = await createQueues(kind);
    await sqs.send(source, 'dead', kind.group);
    await sqs.receiveOne(source);
    const poll = sqs.receive(target, { WaitTimeSeconds: 20 });
    await untilWaiting(target);
    expect(await sqs.receive(source)).toEqual([]);
    expect(onlyItem(await poll).Body).toBe('dead');
  });

  it.each(kinds)('get a $kind message at a receive that waits for others', async (kind) => {
    const { source, target } = await createQueues(kind);
    await sqs.send(source, 'dead', kind.group);
    await sqs.receiveOne(source);
    const poll = sqs.receive(source, { WaitTimeSeconds: 20 });
    await untilWaiting(source);
    await sqs.send(source, 'alive', kind.group);
    expect(onlyItem(await poll).Body).toBe('alive');
    expect((await sqs.receiveOne(target)).Body).toBe('dead');
  });

  it.each(kinds)('leave nothing for an old handle of a $kind queue', async (kind) => {
    const { source } = await createQueues(kind);
    await sqs.send(source, 'dead', kind.group);
    const message = await sqs.receiveOne(source);
    expect(await sqs.receive(source)).toEqual([]);
    await sqs.delete(source, message);
    expect(await refusal(sqs.change(source, message, 10))).toMatchObject({
      code: 'InvalidParameterValue',
      status: 400,
    });
  });

  it.each(kinds)(
    'that are deleted leave messages of a $kind queue to be received',
    async (kind) => {
      const { source, target } = await createQueues(kind);
      await sqs.send(source, 'dead', kind.group);
      await sqs.client.deleteQueue({ QueueUrl: target });
      const counts: (string | undefined)[] = [];
      for (let time = 0; time < 3; time += 1) {
        counts.push((await sqs.receiveOne(source, all)).Attributes?.ApproximateReceiveCount);
      }
      expect(counts).toEqual(['1', '2', '3']);
    },
  );

  it.each(kinds)('get messages of a $kind queue from SQL, too', async (kind) => {
    const { source, sourceArn, target } = await createQueues(kind);
    await sqs.send(source, 'dead', kind.group);
    await sqs.send(source, 'alive', kind.group);
    const receive = (url: string, options: Record<string, unknown> = {}) =>
      call<SqlReceived>(sqs.database.pool, 'receive_message', {
        queue_name: queueName(url),
        ...options,
      });
    expect(onlyItem(await receive(source)).body).toBe('dead');
    expect(onlyItem(await receive(source, { visibility_timeout: 60 })).body).toBe('alive');
    expect(await receive(source)).toEqual([]);
    expect(onlyItem(await receive(target))).toMatchObject({
      body: 'dead',
      receive_count: 2,
      dead_letter_queue_source_arn: sourceArn,
    });
  });
});
