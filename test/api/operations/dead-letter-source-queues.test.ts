import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { describeOverBothProtocols, queueName, refusal } from '../../support/both-protocols.ts';
import { sendForm, sendJson, useQueue } from '../../support/protocol-requests.ts';
import { requireDefined } from '../../support/values.ts';

const arnOf = (queueUrl: string) => `arn:aws:sqs:us-east-1:000000000000:${queueName(queueUrl)}`;

describeOverBothProtocols('Dead-letter source queues', (sqs) => {
  const policy = (target: string) => ({
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(target), maxReceiveCount: 5 }),
  });
  const sourcesOf = async (QueueUrl: string) =>
    (await sqs.client.listDeadLetterSourceQueues({ QueueUrl })).queueUrls;

  it('lists the queues whose redrive policy names the queue, in the order of their names', async () => {
    const target = await sqs.createQueue();
    const prefix = randomUUID();
    const created = await sqs.createQueue(policy(target), `${prefix}-b`);
    const set = await sqs.createQueue({}, `${prefix}-a`);
    await sqs.client.setQueueAttributes({ QueueUrl: set, Attributes: policy(target) });
    await sqs.createQueue(policy(created));
    expect(await sourcesOf(target)).toEqual([set, created]);
  });

  it("refuses a queue's name in place of its ARN, which only SQL accepts", async () => {
    const deadLetterTargetArn = queueName(await sqs.createQueue());
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 5 });
    await expect(sqs.createQueue({ RedrivePolicy })).rejects.toThrow('fully qualified ARN');
  });

  it('omits the list without such a queue, and a queue whose policy was removed', async () => {
    const target = await sqs.createQueue();
    expect(await sourcesOf(target)).toBeUndefined();
    const QueueUrl = await sqs.createQueue(policy(target));
    await sqs.client.setQueueAttributes({ QueueUrl, Attributes: { RedrivePolicy: '' } });
    const deleted = await sqs.createQueue(policy(target));
    await sqs.client.deleteQueue({ QueueUrl: deleted });
    expect(await sourcesOf(target)).toBeUndefined();
  });

  it('lists a queue that names itself, and FIFO queues', async () => {
    const target = await sqs.createQueue({ FifoQueue: 'true' }, `${randomUUID()}.fifo`);
    await sqs.client.setQueueAttributes({ QueueUrl: target, Attributes: policy(target) });
    expect(await sourcesOf(target)).toEqual([target]);
  });

  it('lists the queues of another account with the URLs that they have there', async () => {
    const target = randomUUID();
    await sqs.database.pool.query(
      `insert into trunkline.queues (account_id, name, dead_letter_target_arn, max_receive_count)
      values ('111122223333', $1, 'arn:aws:sqs:us-east-1:111122223333:' || $1, 5)`,
      [target],
    );
    const QueueUrl = `${sqs.url}/111122223333/${target}`;
    expect(await sourcesOf(QueueUrl)).toEqual([QueueUrl]);
  });

  it('lists every queue once over pages', async () => {
    const target = await sqs.createQueue();
    const prefix = randomUUID();
    const urls: string[] = [];
    for (let number = 0; number < 5; number += 1) {
      urls.push(await sqs.createQueue(policy(target), `${prefix}-${number}`));
    }
    const pages: string[][] = [];
    let NextToken: string | undefined;
    do {
      const page = await sqs.client.listDeadLetterSourceQueues({
        QueueUrl: target,
        MaxResults: 2,
        NextToken,
      });
      pages.push(requireDefined(page.queueUrls));
      ({ NextToken } = page);
    } while (NextToken !== undefined && pages.length < 10);
    expect(pages).toEqual([urls.slice(0, 2), urls.slice(2, 4), urls.slice(4)]);
  });

  it('lists at most a thousand queues, without a token unless MaxResults is given', async () => {
    const target = await sqs.createQueue();
    await sqs.database.pool.query(
      `insert into trunkline.queues (account_id, name, dead_letter_target_arn, max_receive_count)
      select '000000000000', $1 || number, $2, 5 from generate_series(1, 1001) as number`,
      [randomUUID(), arnOf(target)],
    );
    const all = await sqs.client.listDeadLetterSourceQueues({ QueueUrl: target });
    expect(all.queueUrls).toHaveLength(1000);
    expect(all.NextToken).toBeUndefined();
    const page = await sqs.client.listDeadLetterSourceQueues({
      QueueUrl: target,
      MaxResults: 1000,
    });
    expect(page.queueUrls).toHaveLength(1000);
    expect(page.NextToken).toBeDefined();
  });

  it.each([0, -1, 1001])('refuses pages of %d queues', async (MaxResults) => {
    const QueueUrl = await sqs.createQueue();
    expect(
      await refusal(sqs.client.listDeadLetterSourceQueues({ QueueUrl, MaxResults })),
    ).toMatchObject({ code: 'InvalidParameterValue', status: 400 });
  });

  it('refuses a page token that it did not return', async () => {
    const QueueUrl = await sqs.createQueue();
    const page = { QueueUrl, MaxResults: 1, NextToken: '!' };
    expect(await refusal(sqs.client.listDeadLetterSourceQueues(page))).toEqual({
      code: 'InvalidParameterValue',
      status: 400,
      message: 'Invalid or expired next token.',
    });
  });
});

describe('Dead-letter source queues on the wire', () => {
  const server = useQueue();

  it('are in the member and the element that the service model names', async () => {
    const { queueUrl: QueueUrl } = server;
    const empty = await sendJson(server.url, 'ListDeadLetterSourceQueues', { QueueUrl });
    expect(empty.body).toBe('{}');
    const RedrivePolicy = JSON.stringify({
      deadLetterTargetArn: arnOf(QueueUrl),
      maxReceiveCount: 1,
    });
    const { body } = await sendJson(server.url, 'CreateQueue', {
      QueueName: 'source',
      Attributes: { RedrivePolicy },
    });
    const source = JSON.parse(body).QueueUrl;
    const listed = await sendJson(server.url, 'ListDeadLetterSourceQueues', { QueueUrl });
    expect(JSON.parse(listed.body)).toEqual({ queueUrls: [source] });
    const xml = await sendForm(QueueUrl, { Action: 'ListDeadLetterSourceQueues' });
    expect(xml.body).toContain(
      `<ListDeadLetterSourceQueuesResult><QueueUrl>${source}</QueueUrl></ListDeadLetterSourceQueuesResult>`,
    );
  });
});
