import { randomUUID } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { describeOverBothProtocols, queueName, refusal } from '../../support/both-protocols.ts';
import { jsonError, sendForm, sendJson, useQueue } from '../../support/protocol-requests.ts';

const keyLength = {
  code: 'InvalidParameterValue',
  status: 400,
  message: 'Tag keys must be between 1 and 128 characters in length.',
};

const numbered = (count: number) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [`k${index}`, `${index}`]));

describeOverBothProtocols('Tags of a queue', (sqs) => {
  const tagsOf = async (QueueUrl: string) =>
    (await sqs.client.listQueueTags({ QueueUrl })).Tags ?? {};

  it('lists the tags that the queue was created with', async () => {
    const { QueueUrl = '' } = await sqs.client.createQueue({
      QueueName: randomUUID(),
      tags: { team: 'a', größe: '' },
    });
    expect(await tagsOf(QueueUrl)).toEqual({ team: 'a', größe: '' });
  });

  it('adds tags, replaces those with the same key, and keeps the others', async () => {
    const QueueUrl = await sqs.createQueue();
    await sqs.client.tagQueue({ QueueUrl, Tags: { key: '1', Key: '2', empty: '' } });
    await sqs.client.tagQueue({ QueueUrl, Tags: { key: '3', more: '4' } });
    expect(await tagsOf(QueueUrl)).toEqual({ key: '3', Key: '2', empty: '', more: '4' });
  });

  it('removes the tags with these keys, and ignores keys that the queue does not have', async () => {
    const QueueUrl = await sqs.createQueue();
    await sqs.client.tagQueue({ QueueUrl, Tags: { a: '1', b: '2', c: '3' } });
    await sqs.client.untagQueue({ QueueUrl, TagKeys: ['a', 'unknown', 'A', 'c'] });
    expect(await tagsOf(QueueUrl)).toEqual({ b: '2' });
  });

  it('omits the list when there are no tags', async () => {
    const QueueUrl = await sqs.createQueue();
    expect(await sqs.client.listQueueTags({ QueueUrl })).not.toHaveProperty('Tags');
    await sqs.client.tagQueue({ QueueUrl, Tags: { a: '1' } });
    await sqs.client.untagQueue({ QueueUrl, TagKeys: ['a'] });
    expect(await sqs.client.listQueueTags({ QueueUrl })).not.toHaveProperty('Tags');
  });

  it('keeps at most fifty tags, with those that the queue has', async () => {
    const QueueUrl = await sqs.createQueue();
    await sqs.client.tagQueue({ QueueUrl, Tags: numbered(50) });
    const tooMany = {
      code: 'InvalidParameterValue',
      status: 400,
      message: `Too many tags added for queue ${queueName(QueueUrl)}.`,
    };
    expect(await refusal(sqs.client.tagQueue({ QueueUrl, Tags: { another: '' } }))).toEqual(
      tooMany,
    );
    expect(await refusal(sqs.client.tagQueue({ QueueUrl, Tags: numbered(51) }))).toEqual(tooMany);
    await sqs.client.tagQueue({ QueueUrl, Tags: { k0: 'replaced' } });
    expect(await tagsOf(QueueUrl)).toEqual({ ...numbered(50), k0: 'replaced' });
  });

  it('refuses to add no tags', async () => {
    const QueueUrl = await sqs.createQueue();
    const missing = {
      code: 'MissingParameter',
      status: 400,
      message: 'The request must contain the parameter Tags.',
    };
    for (const Tags of [{}, undefined]) {
      expect(await refusal(sqs.client.tagQueue({ QueueUrl, Tags }))).toEqual(missing);
    }
  });

  it('refuses keys that no tag can have, to add and to remove, and changes nothing', async () => {
    const QueueUrl = await sqs.createQueue();
    await sqs.client.tagQueue({ QueueUrl, Tags: { kept: '1' } });
    for (const key of ['', 'k'.repeat(129)]) {
      const Tags = { kept: '2', [key]: 'x' };
      expect(await refusal(sqs.client.tagQueue({ QueueUrl, Tags }))).toEqual(keyLength);
      const TagKeys = ['kept', key];
      expect(await refusal(sqs.client.untagQueue({ QueueUrl, TagKeys }))).toEqual(keyLength);
    }
    for (const TagKeys of [[], undefined]) {
      expect(await refusal(sqs.client.untagQueue({ QueueUrl, TagKeys }))).toEqual(keyLength);
    }
    for (const key of ['a!', 'a\u0000', 'aws:team']) {
      for (const call of [
        () => sqs.client.tagQueue({ QueueUrl, Tags: { [key]: 'x' } }),
        () => sqs.client.untagQueue({ QueueUrl, TagKeys: ['kept', key] }),
      ]) {
        expect(await refusal(call())).toMatchObject({ code: 'InvalidParameterValue', status: 400 });
      }
    }
    expect(await tagsOf(QueueUrl)).toEqual({ kept: '1' });
  });

  it('keeps the tags through a purge, and does not count them as a change of attributes', async () => {
    const QueueUrl = await sqs.createQueue();
    await sqs.database.pool.query(
      `update trunkline.queues set modified_at = modified_at - interval '1 hour' where name = $1`,
      [queueName(QueueUrl)],
    );
    const { LastModifiedTimestamp } = await sqs.attributes(QueueUrl);
    await sqs.client.tagQueue({ QueueUrl, Tags: { a: '1' } });
    await sqs.client.purgeQueue({ QueueUrl });
    expect(await tagsOf(QueueUrl)).toEqual({ a: '1' });
    expect(await sqs.attributes(QueueUrl)).toMatchObject({ LastModifiedTimestamp });
  });
});

describe('Tags on the wire', () => {
  const server = useQueue();

  it.each(['tags', 'Tags'])('are read from %s.1 in CreateQueue', async (name) => {
    const tag = { [`${name}.1.Key`]: 'a', [`${name}.1.Value`]: '1' };
    await sendForm(server.url, { Action: 'CreateQueue', QueueName: name, ...tag });
    const { body } = await sendForm(server.url, { Action: 'ListQueueTags', QueueUrl: name });
    expect(body).toContain('<Tag><Key>a</Key><Value>1</Value></Tag>');
  });

  it('are one element each in XML', async () => {
    const parameters = { QueueUrl: server.queueUrl, 'Tag.1.Key': 'a', 'Tag.1.Value': '1' };
    const tagged = await sendForm(server.url, { Action: 'TagQueue', ...parameters });
    expect(tagged.body).toMatch(
      /<TagQueueResponse xmlns="[^"]*"><ResponseMetadata>.*<\/ResponseMetadata><\/TagQueueResponse>$/,
    );
    // As the AWS SDK for Java names them.
    await sendForm(server.queueUrl, { Action: 'TagQueue', 'Tags.1.Key': 'b', 'Tags.1.Value': '' });
    const { body } = await sendForm(server.queueUrl, { Action: 'ListQueueTags' });
    expect(body).toContain(
      '<ListQueueTagsResult><Tag><Key>a</Key><Value>1</Value></Tag><Tag><Key>b</Key>',
    );
    await sendForm(server.queueUrl, { Action: 'UntagQueue', 'TagKey.1': 'a', 'TagKey.2': 'b' });
    const empty = await sendForm(server.queueUrl, { Action: 'ListQueueTags' });
    expect(empty.body).toContain('<ListQueueTagsResult/>');
  });

  it('are one member in JSON, which is absent without tags', async () => {
    const { queueUrl: QueueUrl } = server;
    const tagged = await sendJson(server.url, 'TagQueue', { QueueUrl, Tags: { a: '1' } });
    expect(tagged).toMatchObject({ status: 200, body: '' });
    const listed = await sendJson(server.url, 'ListQueueTags', { QueueUrl });
    expect(JSON.parse(listed.body)).toEqual({ Tags: { a: '1' } });
    const untagged = await sendJson(server.url, 'UntagQueue', { QueueUrl, TagKeys: ['a'] });
    expect(untagged).toMatchObject({ status: 200, body: '' });
    expect((await sendJson(server.url, 'ListQueueTags', { QueueUrl })).body).toBe('{}');
    expect(
      jsonError(await sendJson(server.url, 'TagQueue', { QueueUrl, Tags: ['a'] })),
    ).toMatchObject({ status: 400, queryError: 'MalformedInput;Sender' });
  });

  it('may not be null in TagQueue, although CreateQueue ignores those that are', async () => {
    const created = await sendJson(server.url, 'CreateQueue', {
      QueueName: 'nulls',
      tags: { a: '1', b: null },
    });
    const { QueueUrl } = JSON.parse(created.body);
    const Tags = { c: '3', a: null };
    expect(jsonError(await sendJson(server.url, 'TagQueue', { QueueUrl, Tags }))).toMatchObject({
      status: 400,
      queryError: 'InvalidParameterValue;Sender',
    });
    const listed = await sendJson(server.url, 'ListQueueTags', { QueueUrl });
    expect(JSON.parse(listed.body)).toEqual({ Tags: { a: '1' } });
  });
});
