import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { checkPolicies } from '../../src/admin/doctor/policies.ts';
import { readConfig } from '../../src/config/config.ts';
import { refusal } from '../support/both-protocols.ts';
import { runCli } from '../support/command.ts';
import { useDatabase } from '../support/database.ts';
import { sendJson } from '../support/protocol-requests.ts';
import { openServer } from '../support/server.ts';
import { encryptionKey, ownAccount, policyOf, TestKeys, useGuardedServer } from './access-keys.ts';

const server = useGuardedServer();
const root = () => server.client('JSON');
const clientWith = async (policy?: string) =>
  server.client('JSON', await server.keys.issue(policy));
const accessDenied = { code: 'AccessDenied' };

/** Returns the ARN as a client in another region writes it. */
async function createQueue(location = 'aws:sqs:eu-west-1') {
  const name = randomUUID();
  const { QueueUrl } = await root().createQueue({ QueueName: name });
  return {
    name,
    QueueUrl,
    arn: `arn:${location}:${ownAccount}:${name}`,
    message: { QueueUrl, MessageBody: 'x' },
    set: (attribute: string, value: object | string) =>
      root().setQueueAttributes({
        QueueUrl,
        Attributes: { [attribute]: typeof value === 'string' ? value : JSON.stringify(value) },
      }),
  };
}

async function findingsAbout(name: string) {
  const findings = await checkPolicies({ pool: server.database.pool, config: readConfig({}) });
  return findings.filter(({ text }) => text.includes(name));
}

const topic = { 'aws:SourceArn': [`arn:aws:sns:eu-west-1:${ownAccount}:events`] };
const withoutTls = { 'aws:SecureTransport': 'false' };

it.each<[string, object, number]>([
  [
    'a subscription for SNS',
    { Principal: { Service: 'sns.amazonaws.com' }, Condition: { ArnLike: topic } },
    403,
  ],
  ['a subscription for any principal', { Condition: { ArnLike: topic } }, 403],
  ['ForAllValues on an absent key', { Condition: { 'ForAllValues:ArnEquals': topic } }, 200],
  ['no Resource', { Resource: undefined }, 200],
  ['a Resource that is no ARN', { Resource: 'orders' }, 403],
])('applies a queue policy with %s to unsigned requests', async (_what, parts, status) => {
  const queue = await createQueue();
  await queue.set('Policy', policyOf({ Principal: { AWS: '*' }, Resource: queue.arn, ...parts }));
  expect(await sendJson(server.url, 'SendMessage', queue.message)).toMatchObject({ status });
});

it('evaluates conditions on the tags of queues and requests', async () => {
  const { QueueUrl, message } = await createQueue();
  const denyIf = (Condition: object) => ({ Effect: 'Deny', Condition }) as const;
  const client = await clientWith(
    policyOf(
      { Action: ['sqs:*', 'sqs:SendMessageBatch', 'kms:Decrypt'] },
      denyIf({ StringEquals: { 'aws:ResourceTag/stage': 'live' } }),
      denyIf({ StringEquals: { 'aws:RequestTag/team': 'other' } }),
      denyIf({ 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'owner' } }),
    ),
  );
  const tags = { team: 'other' };
  expect(await refusal(client.createQueue({ QueueName: 'new', tags }))).toMatchObject(accessDenied);
  expect(await refusal(client.tagQueue({ QueueUrl, Tags: tags }))).toMatchObject(accessDenied);
  expect(await refusal(client.untagQueue({ QueueUrl, TagKeys: ['owner'] }))).toMatchObject(
    accessDenied,
  );
  await client.sendMessage(message);
  await client.tagQueue({ QueueUrl, Tags: { Stage: 'live' } });
  expect(await refusal(client.sendMessage(message))).toMatchObject(accessDenied);
});

describe.each(['aws:sqs:eu-west-1', 'aws-cn:sqs:cn-north-1'])('An ARN with %s', (location) => {
  it("refers to the queue in the queue's policy", async () => {
    const queue = await createQueue(location);
    await queue.set(
      'Policy',
      policyOf({
        Effect: 'Deny',
        Principal: '*',
        Resource: queue.arn,
        Condition: { StringEquals: withoutTls },
      }),
    );
    expect(await refusal((await clientWith()).sendMessage(queue.message))).toMatchObject(
      accessDenied,
    );
    expect(await findingsAbout(queue.name)).toEqual([]);
  });

  it('refers to the queue in redrive policies and move tasks', async () => {
    const [source, dead] = [await createQueue(location), await createQueue(location)];
    await dead.set('RedriveAllowPolicy', {
      redrivePermission: 'byQueue',
      sourceQueueArns: [source.arn],
    });
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: dead.arn, maxReceiveCount: 1 });
    await source.set('RedrivePolicy', RedrivePolicy);
    await root().createQueue({
      QueueName: source.name,
      Attributes: { RedrivePolicy: RedrivePolicy.replace(location, 'aws:sqs:us-east-1') },
    });
    const receive = async (WaitTimeSeconds: number) =>
      (
        await root().receiveMessage({
          QueueUrl: source.QueueUrl,
          VisibilityTimeout: 0,
          WaitTimeSeconds,
        })
      ).Messages;
    await root().sendMessage(source.message);
    expect(await receive(20)).toHaveLength(1);
    expect(await receive(0)).toBeUndefined();
    await root().receiveMessage({
      QueueUrl: dead.QueueUrl,
      VisibilityTimeout: 0,
      WaitTimeSeconds: 20,
    });

    const task = { SourceArn: dead.arn, DestinationArn: source.arn };
    const sender = await clientWith(policyOf({ Action: 'sqs:SendMessage' }));
    expect(await refusal(sender.startMessageMoveTask(task))).toMatchObject(accessDenied);
    await root().startMessageMoveTask(task);
    expect(await receive(20)).toHaveLength(1);
    expect((await root().listMessageMoveTasks({ SourceArn: dead.arn })).Results).toHaveLength(1);
  });
});

it.each(['', 'orders', 'arn:aws:sqs:us-east-1:orders', `arn:aws:sqs:us-east-1:${ownAccount}:\0`])(
  'rejects the malformed ARN %j',
  async (arn) => {
    const queue = await createQueue();
    await queue.set('RedrivePolicy', { deadLetterTargetArn: queue.arn, maxReceiveCount: 1 });
    const errors = await Promise.all([
      refusal(root().startMessageMoveTask({ SourceArn: arn })),
      refusal(root().startMessageMoveTask({ SourceArn: queue.arn, DestinationArn: arn })),
      refusal(root().listMessageMoveTasks({ SourceArn: arn })),
      refusal(queue.set('RedrivePolicy', { deadLetterTargetArn: arn, maxReceiveCount: 1 })),
      refusal(
        queue.set('RedriveAllowPolicy', { redrivePermission: 'byQueue', sourceQueueArns: [arn] }),
      ),
    ]);
    expect(errors.map(({ code }) => code)).toEqual(Array(5).fill('InvalidParameterValue'));
  },
);

it('treats null members of redrive policies as absent', async () => {
  const [source, dead] = [await createQueue(), await createQueue()];
  await dead.set('RedriveAllowPolicy', { redrivePermission: 'allowAll', sourceQueueArns: null });
  await source.set('RedrivePolicy', { deadLetterTargetArn: dead.arn, maxReceiveCount: 1 });
  await source.set('RedrivePolicy', { deadLetterTargetArn: null, maxReceiveCount: null });
  const { Attributes } = await root().getQueueAttributes({
    QueueUrl: source.QueueUrl,
    AttributeNames: ['All'],
  });
  expect(Attributes).not.toHaveProperty('RedrivePolicy');
});

it.each([
  '{"Statement":{}}',
  '{"Statement":[{"Sid":[],"Action":5,"Condition":{"Bool":null}}]}',
  '{"Statement":{"Effect":"Deny","Effect":"Allow","Principal":"*","Action":"*"}}',
])('denies requests until the invalid stored policy %s is replaced', async (policy) => {
  const name = randomUUID();
  const { pool } = server.database;
  await pool.query('select trunkline.create_queue($1)', [name]);
  await pool.query('update trunkline.queues set policy = $2 where name = $1', [name, policy]);
  const message = { QueueUrl: `${server.url}/${ownAccount}/${name}`, MessageBody: 'x' };
  const { QueueUrl } = message;
  const client = await clientWith();
  expect((await refusal(client.sendMessage(message))).message).toMatch('policy is invalid');
  expect(await findingsAbout(name)).toMatchObject([{ level: 'problem' }]);
  const permission = { QueueUrl, Label: 'x', AWSAccountIds: [ownAccount], Actions: ['*'] };
  expect((await refusal(root().addPermission(permission))).status).toBe(400);
  expect((await refusal(root().removePermission({ QueueUrl, Label: 'x' }))).status).toBe(400);
  await root().setQueueAttributes({ QueueUrl, Attributes: { Policy: '' } });
  await client.sendMessage(message);
});

describe('A server with its own settings', () => {
  const database = useDatabase();

  it('names TRUNKLINE_REGION for an ARN of another region', async () => {
    const { url, close } = await openServer(database.url, { region: 'us-east-1' });
    onTestFinished(close);
    const arn = `arn:aws:sqs:eu-west-1:${ownAccount}:orders`;
    const Policy = policyOf({ Effect: 'Deny', Principal: '*', Resource: arn });
    await database.pool.query(`select trunkline.create_queue('orders', $1::jsonb)`, [{ Policy }]);
    expect((await sendJson(url, 'ListMessageMoveTasks', { SourceArn: arn })).body).toMatch(
      'TRUNKLINE_REGION is us-east-1',
    );
    for (const command of ['doctor', 'policy explain --queue orders --action SendMessage']) {
      const { output } = await runCli(command.split(' '), {
        DATABASE_URL: database.url,
      });
      expect(output).toMatch(/Statement 1 \(Deny\) .* can never match: .*TRUNKLINE_REGION/);
    }
  }, 120_000);

  it('logs that deleting the last key opened it', async () => {
    const keys = new TestKeys(database);
    const { accessKeyId } = await keys.issue();
    const { url, app, close } = await openServer(database.url, {
      access: { rootKey: undefined, encryptionKeys: [encryptionKey], isOpenWithoutKeys: true },
    });
    onTestFinished(close);
    const warn = vi.spyOn(app.log, 'warn');
    await keys.store.delete(accessKeyId, true);
    await expect.poll(() => sendJson(url, 'ListQueues', {})).toMatchObject({ status: 200 });
    expect(warn).toHaveBeenCalledWith({}, expect.stringMatching('last access key was deleted'));
  });
});
