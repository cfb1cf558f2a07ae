import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import aws4 from 'aws4';
import { describe, expect, it } from 'vitest';
import { refusal } from '../support/both-protocols.ts';
import { jsonError, sendForm, sendJson, xmlError } from '../support/protocol-requests.ts';
import { openServer } from '../support/server.ts';
import { fillForSlowTask } from '../support/slow-move-task.ts';
import { onlyItem, requireDefined } from '../support/values.ts';
import { otherAccount, ownAccount, policyOf, rootKey, useGuardedServer } from './access-keys.ts';
import { credentials, signers } from './signature/signers.ts';

/** Who may do what, seen from outside: real clients with access keys, and strangers without. */

const server = useGuardedServer();

const missingToken = {
  code: 'MissingAuthenticationToken',
  status: 403,
  message: 'Request is missing Authentication Token',
};
const unknownKey = {
  code: 'InvalidClientTokenId',
  status: 403,
  message: 'The security token included in the request is invalid.',
};

function denied(user: string, action: string, queueArn: string, reason: string) {
  return {
    code: 'AccessDenied',
    status: 403,
    message: `User: arn:aws:iam::${user} is not authorized to perform: sqs:${action} on resource: ${queueArn} ${reason}`,
  };
}

function arnOf(name: string, accountId = ownAccount): string {
  return `arn:aws:sqs:us-east-1:${accountId}:${name}`;
}

/** Writes base64 with padding behind the first bytes. PostgreSQL reads on there, and Node.js does not. */
function withEarlyPadding(base64: string): string {
  const pairs = Buffer.from(base64, 'base64').toString().match(/..?/g) ?? [];
  const [first = '', ...rest] = pairs.map((pair) => pair.padEnd(2));
  const groups = rest.map((pair) => Buffer.from(`${pair} `).toString('base64'));
  return `${Buffer.from(first).toString('base64')}${groups.join('')}`;
}

describe.each(['JSON', 'Query'] as const)('Over %s', (protocol) => {
  const root = () => server.client(protocol);

  async function createQueue(attributes: Record<string, string> = {}) {
    const name = randomUUID();
    const { QueueUrl } = await root().createQueue({ QueueName: name, Attributes: attributes });
    return { name, arn: arnOf(name), QueueUrl: requireDefined(QueueUrl) };
  }

  it('the root key may do everything, in every account', async () => {
    const key = await server.keys.issue(undefined, { accountId: otherAccount });
    const client = server.client(protocol, key);
    const { QueueUrl } = await client.createQueue({ QueueName: randomUUID() });
    expect(QueueUrl).toContain(`/${otherAccount}/`);
    await root().sendMessage({ QueueUrl, MessageBody: 'from the operator' });
    const { Messages } = await client.receiveMessage({ QueueUrl });
    expect(Messages).toMatchObject([{ Body: 'from the operator' }]);
  });

  it('refuses an unknown key and a wrong secret', async () => {
    const { QueueUrl } = await createQueue();
    const unknown = server.client(protocol, { ...rootKey, accessKeyId: 'AKIDUNKNOWNUNKNOWN' });
    expect(await refusal(unknown.sendMessage({ QueueUrl, MessageBody: 'x' }))).toEqual(unknownKey);
    const { accessKeyId } = await server.keys.issue();
    for (const id of [accessKeyId, rootKey.accessKeyId]) {
      const wrong = server.client(protocol, { accessKeyId: id, secretAccessKey: 'guessed' });
      expect(await refusal(wrong.sendMessage({ QueueUrl, MessageBody: 'x' }))).toMatchObject({
        code: 'SignatureDoesNotMatch',
        status: 403,
        message: expect.stringMatching(/^The request signature we calculated does not match/),
      });
    }
  });

  it('lets a key do what its policy allows, and names what it does not', async () => {
    const queue = await createQueue();
    const other = await createQueue();
    const key = await server.keys.issue(
      policyOf({ Action: 'sqs:SendMessage', Resource: queue.arn }),
    );
    const client = server.client(protocol, key);
    const { QueueUrl } = queue;
    await client.sendMessage({ QueueUrl, MessageBody: 'x' });
    // A batch needs the permission of the single action.
    const sent = await client.sendMessageBatch({
      QueueUrl,
      Entries: [{ Id: '1', MessageBody: 'y' }],
    });
    expect(sent.Successful).toHaveLength(1);

    const because = (action: string) =>
      `because no identity-based policy allows the sqs:${action} action`;
    const user = `${ownAccount}:user/ann`;
    expect(await refusal(client.receiveMessage({ QueueUrl }))).toEqual(
      denied(user, 'receivemessage', queue.arn, because('receivemessage')),
    );
    expect(
      await refusal(
        client.deleteMessageBatch({ QueueUrl, Entries: [{ Id: '1', ReceiptHandle: 'x' }] }),
      ),
    ).toEqual(denied(user, 'deletemessage', queue.arn, because('deletemessage')));
    expect(
      await refusal(client.sendMessage({ QueueUrl: other.QueueUrl, MessageBody: 'x' })),
    ).toEqual(denied(user, 'sendmessage', other.arn, because('sendmessage')));
    expect(await refusal(client.createQueue({ QueueName: 'new' }))).toEqual(
      denied(user, 'createqueue', arnOf('new'), because('createqueue')),
    );
    expect(await refusal(client.listQueues({}))).toEqual(
      denied(user, 'listqueues', arnOf(''), because('listqueues')),
    );
  });

  it('a denial wins, in the policy of the key or of the queue', async () => {
    const key = await server.keys.issue(
      policyOf({}, { Effect: 'Deny', Action: 'sqs:PurgeQueue' }),
      { userName: 'bob' },
    );
    const client = server.client(protocol, key);
    const queue = await createQueue();
    const { QueueUrl } = queue;
    const user = `${ownAccount}:user/bob`;
    expect(await refusal(client.purgeQueue({ QueueUrl }))).toEqual(
      denied(user, 'purgequeue', queue.arn, 'with an explicit deny in an identity-based policy'),
    );
    const closed = await createQueue();
    await root().setQueueAttributes({
      QueueUrl: closed.QueueUrl,
      Attributes: {
        Policy: policyOf({
          Effect: 'Deny',
          Principal: '*',
          Action: 'sqs:SendMessage',
          Resource: closed.arn,
        }),
      },
    });
    expect(
      await refusal(client.sendMessage({ QueueUrl: closed.QueueUrl, MessageBody: 'x' })),
    ).toEqual(
      denied(user, 'sendmessage', closed.arn, 'with an explicit deny in a resource-based policy'),
    );
  });

  it('keeps accounts apart, unless both sides allow it', async () => {
    const queue = await createQueue();
    const { QueueUrl, name } = queue;
    const stranger = await server.keys.issue(undefined, { accountId: otherAccount });
    const client = server.client(protocol, stranger);
    const user = `${otherAccount}:user/ann`;
    const lookUp = { QueueName: name, QueueOwnerAWSAccountId: ownAccount };

    const reason = 'because no resource-based policy allows the sqs:getqueueurl action';
    expect(await refusal(client.getQueueUrl(lookUp))).toEqual(
      denied(user, 'getqueueurl', queue.arn, reason),
    );
    expect((await client.listQueues({ QueueNamePrefix: name })).QueueUrls).toBeUndefined();
    expect(await refusal(client.getQueueUrl({ QueueName: name }))).toMatchObject({
      code: 'AWS.SimpleQueueService.NonExistentQueue',
    });

    await root().addPermission({
      QueueUrl,
      Label: 'friends',
      AWSAccountIds: [otherAccount],
      Actions: ['SendMessage', 'GetQueueUrl'],
    });
    await client.getQueueUrl(lookUp);
    await client.sendMessage({ QueueUrl, MessageBody: 'from abroad' });
    const { Messages } = await root().receiveMessage({ QueueUrl, AttributeNames: ['All'] });
    expect(onlyItem(Messages ?? [])).toMatchObject({
      Body: 'from abroad',
      Attributes: { SenderId: 'ann' },
    });
  });

  it('cancels no task of another account, however its handle is written', async () => {
    const source = await createQueue();
    const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: source.arn, maxReceiveCount: 1 });
    const destination = await createQueue({ RedrivePolicy });
    await fillForSlowTask(root(), source.QueueUrl);
    const { TaskHandle } = await root().startMessageMoveTask({
      SourceArn: source.arn,
      // Where messages without a source can go, so that the task still runs when it is cancelled.
      DestinationArn: destination.arn,
      MaxNumberOfMessagesPerSecond: 1,
    });
    const handle = requireDefined(TaskHandle);
    const stranger = await server.keys.issue(undefined, { accountId: otherAccount });
    const client = server.client(protocol, stranger);
    for (const written of [handle, withEarlyPadding(handle)]) {
      expect(await refusal(client.cancelMessageMoveTask({ TaskHandle: written }))).toMatchObject({
        code: 'AccessDenied',
      });
    }
    await root().cancelMessageMoveTask({ TaskHandle });
  });

  it('accepts a request without a signature only where the policy of the queue does', async () => {
    const queue = await createQueue();
    const attempt = async (QueueUrl: string) => {
      if (protocol === 'JSON') {
        const answer = await sendJson(server.url, 'SendMessage', { QueueUrl, MessageBody: 'x' });
        const { queryError, message } = jsonError(answer);
        return { code: queryError?.split(';')[0], status: answer.status, message };
      }
      const answer = await sendForm(QueueUrl, { Action: 'SendMessage', MessageBody: 'x' });
      return xmlError(answer);
    };
    expect(await attempt(queue.QueueUrl)).toEqual(missingToken);
    // Strangers do not learn which queues there are.
    expect(await attempt(`${server.url}/${ownAccount}/missing`)).toEqual(missingToken);
    await root().setQueueAttributes({
      QueueUrl: queue.QueueUrl,
      Attributes: {
        Policy: policyOf({ Principal: '*', Action: 'sqs:SendMessage', Resource: queue.arn }),
      },
    });
    expect((await attempt(queue.QueueUrl)).status).toBe(200);
  });
});

it('refuses by its address also a client that resets the connection at once', async () => {
  const name = randomUUID();
  const statement = { Principal: '*', Action: 'sqs:SendMessage', Resource: arnOf(name) };
  const fromHere = { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } };
  const { QueueUrl } = await server.client('JSON').createQueue({
    QueueName: name,
    Attributes: {
      Policy: policyOf(statement, { ...statement, Effect: 'Deny', Condition: fromHere }),
    },
  });
  const { url, close } = await openServer(server.database.url, {
    access: { rootKey, encryptionKeys: undefined, isOpenWithoutKeys: false },
  });
  const { hostname, port } = new URL(url);
  for (let count = 0; count < 20; count += 1) {
    const socket = connect(Number(port), hostname);
    socket.write(
      `GET /${ownAccount}/${name}?Action=SendMessage&MessageBody=x HTTP/1.1\r\nHost: here\r\n\r\n`,
      () => socket.resetAndDestroy(),
    );
    await once(socket, 'close');
  }
  // This waits for the requests.
  await close();
  const { Attributes } = await server.client('JSON').getQueueAttributes({
    QueueUrl,
    AttributeNames: ['ApproximateNumberOfMessages'],
  });
  expect(Attributes).toEqual({ ApproximateNumberOfMessages: '0' });
});

it('accepts signatures for its public host behind a proxy that replaces the host', async () => {
  const { url, close } = await openServer(server.database.url, {
    baseUrl: 'https://sqs.example.com',
    access: { rootKey: credentials, encryptionKeys: undefined, isOpenWithoutKeys: false },
  });
  const statusFor = async (host: string) => {
    const request = { method: 'GET', host, path: '/', headers: {}, body: '' };
    const query = { Action: 'ListQueues' };
    const signed = await signers['in the URL by aws4']({ ...request, query }, new Date());
    return (await fetch(new URL(signed.url, url))).status;
  };
  expect([await statusFor('sqs.example.com'), await statusFor('example.com')]).toEqual([200, 403]);
  await close();
});

it('refuses an incomplete signature with the status that each protocol has for it', async () => {
  const headers = { authorization: 'AWS4-HMAC-SHA256 garbage' };
  const overJson = await sendJson(server.url, 'ListQueues', {}, headers);
  const overQuery = await sendForm(server.url, { Action: 'ListQueues' }, headers);
  expect(jsonError(overJson)).toMatchObject({
    status: 400,
    queryError: 'IncompleteSignature;Sender',
  });
  expect(xmlError(overQuery)).toMatchObject({ status: 403, code: 'IncompleteSignature' });
});

it('refuses a large body of a stranger before it is read', async () => {
  const answer = await sendJson(server.url, 'SendMessage', {
    QueueUrl: 'x',
    MessageBody: 'x'.repeat(100_000),
  });
  expect(jsonError(answer)).toMatchObject({ status: 403, message: missingToken.message });
});

it("looks up a name in the path in the caller's account, under the caller's policy", async () => {
  const QueueName = randomUUID();
  const policy = policyOf({ Action: ['sqs:CreateQueue', 'sqs:SendMessage'], Resource: '*' });
  const key = await server.keys.issue(policy, { accountId: otherAccount });
  await server.client('Query', key).createQueue({ QueueName });
  const ask = async (action: string, caller: typeof rootKey): Promise<string> => {
    const path = `/${QueueName}?Action=${action}&MessageBody=x`;
    const request = { host: new URL(server.url).host, path, service: 'sqs', signQuery: true };
    return await (await fetch(`${server.url}${aws4.sign(request, caller).path}`)).text();
  };
  expect(await ask('SendMessage', key)).toContain('<MessageId>');
  expect(await ask('PurgeQueue', key)).toContain('AccessDenied');
  expect(await ask('SendMessage', rootKey)).toContain('NonExistentQueue');
});

it("looks up a bare queue name in each caller's own account", async () => {
  const QueueName = randomUUID();
  for (const accountId of [ownAccount, otherAccount]) {
    const client = server.client('JSON', await server.keys.issue(undefined, { accountId }));
    await client.createQueue({ QueueName });
    const { Attributes } = await client.getQueueAttributes({
      QueueUrl: QueueName,
      AttributeNames: ['QueueArn'],
    });
    expect(Attributes).toEqual({ QueueArn: arnOf(QueueName, accountId) });
  }
});
