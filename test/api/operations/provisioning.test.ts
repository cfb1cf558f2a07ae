import { randomUUID } from 'node:crypto';
import { expect, it } from 'vitest';
import { describeOverBothProtocols, queueName, refusal } from '../../support/both-protocols.ts';

const arnOf = (queueUrl: string) => `arn:aws:sqs:us-east-1:000000000000:${queueName(queueUrl)}`;

/** What tools that provision queues do: they write a setting, read it back, and wait until it is what they wrote. */
describeOverBothProtocols('A provisioned queue', (sqs) => {
  const create = async (Attributes: Record<string, string>, tags: Record<string, string>) => {
    const { QueueUrl = '' } = await sqs.client.createQueue({
      QueueName: randomUUID(),
      Attributes,
      tags,
    });
    return QueueUrl;
  };
  const set = (QueueUrl: string, Attributes: Record<string, string>) =>
    sqs.client.setQueueAttributes({ QueueUrl, Attributes });
  const tagsOf = async (QueueUrl: string) => (await sqs.client.listQueueTags({ QueueUrl })).Tags;

  it('has the attributes and tags that it was created with, and can be created once more', async () => {
    const attributes = {
      DelaySeconds: '90',
      KmsDataKeyReusePeriodSeconds: '300',
      MaximumMessageSize: '2048',
      MessageRetentionPeriod: '86400',
      ReceiveMessageWaitTimeSeconds: '10',
      VisibilityTimeout: '30',
    };
    const tags = { Environment: 'production', Name: 'orders', 'cost-center': '' };
    const QueueUrl = await create(attributes, tags);
    const { KmsDataKeyReusePeriodSeconds: _onlyWithKey, ...shown } = attributes;
    expect(await sqs.attributes(QueueUrl)).toMatchObject({
      ...shown,
      QueueArn: arnOf(QueueUrl),
      SqsManagedSseEnabled: 'true',
    });
    expect(await tagsOf(QueueUrl)).toEqual(tags);
    const again = { QueueName: queueName(QueueUrl), Attributes: attributes, tags };
    expect((await sqs.client.createQueue(again)).QueueUrl).toBe(QueueUrl);
  });

  it('returns its policies as they were written, and nothing after they were set empty', async () => {
    const deadLetters = await create({}, { role: 'dead letters' });
    const source = await create({ VisibilityTimeout: '60' }, {});
    const policies = {
      Policy: JSON.stringify({
        Version: '2012-10-17',
        Id: 'sqspolicy',
        Statement: [
          {
            Sid: 'First',
            Effect: 'Allow',
            Principal: '*',
            Action: 'sqs:SendMessage',
            Resource: arnOf(source),
            Condition: { ArnEquals: { 'aws:SourceArn': 'arn:aws:sns:us-east-1:123456789012:t' } },
          },
        ],
      }),
      RedrivePolicy: JSON.stringify({
        deadLetterTargetArn: arnOf(deadLetters),
        maxReceiveCount: 4,
      }),
    };
    const RedriveAllowPolicy = JSON.stringify({
      redrivePermission: 'byQueue',
      sourceQueueArns: [arnOf(source)],
    });
    await set(deadLetters, { RedriveAllowPolicy });
    for (const [name, value] of Object.entries(policies)) {
      await set(source, { [name]: value });
    }
    expect(await sqs.attributes(deadLetters)).toMatchObject({ RedriveAllowPolicy });
    expect(await sqs.attributes(source)).toMatchObject({ ...policies, VisibilityTimeout: '60' });

    await set(source, { Policy: '', RedrivePolicy: '' });
    await set(deadLetters, { RedriveAllowPolicy: '' });
    const left = { ...(await sqs.attributes(source)), ...(await sqs.attributes(deadLetters)) };
    for (const name of ['Policy', 'RedrivePolicy', 'RedriveAllowPolicy']) {
      expect(left).not.toHaveProperty(name);
    }
  });

  it('has the new tags after the old ones were removed, and is gone after it was deleted', async () => {
    const QueueUrl = await create({}, { removed: '1', changed: '1', kept: '1' });
    await sqs.client.untagQueue({ QueueUrl, TagKeys: ['removed'] });
    await sqs.client.tagQueue({ QueueUrl, Tags: { changed: '2', added: '2' } });
    expect(await tagsOf(QueueUrl)).toEqual({ changed: '2', added: '2', kept: '1' });
    await sqs.client.deleteQueue({ QueueUrl });
    expect(await refusal(sqs.attributes(QueueUrl))).toMatchObject({
      code: 'AWS.SimpleQueueService.NonExistentQueue',
      status: 400,
    });
  });
});
