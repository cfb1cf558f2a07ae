import { describe, expect, it } from 'vitest';
import { describeOverBothProtocols, queueName, refusal } from '../../support/both-protocols.ts';
import { sendForm, sendJson, useQueue } from '../../support/protocol-requests.ts';

const account = '000000000000';
const arnOf = (queueUrl: string) => `arn:aws:sqs:us-east-1:${account}:${queueName(queueUrl)}`;
const denial = { Effect: 'Deny', Principal: '*', Action: 'sqs:*', Resource: '*' };
const elevenKeys = [
  ...['PrincipalAccount', 'PrincipalArn', 'PrincipalOrgID', 'SourceAccount', 'SourceArn'],
  ...['SourceOrgID', 'SourceOwner', 'SourceVpc', 'SourceVpce', 'UserAgent', 'username'],
];
const rootOf = (accountId: string) => `arn:aws:iam::${accountId}:root`;

describeOverBothProtocols('Permissions', (sqs) => {
  const permission = (QueueUrl: string, Label = 'label', Actions = ['ReceiveMessage']) => ({
    QueueUrl,
    Label,
    AWSAccountIds: [account],
    Actions,
  });
  const add = (QueueUrl: string, Label: string, Actions?: string[]) =>
    sqs.client.addPermission(permission(QueueUrl, Label, Actions));
  const policyOf = async (queueUrl: string) => {
    const { Policy } = await sqs.attributes(queueUrl);
    return Policy === undefined ? undefined : JSON.parse(Policy);
  };
  const labelsOf = async (queueUrl: string) =>
    (await policyOf(queueUrl))?.Statement.map(({ Sid }: { Sid: string }) => Sid);

  it('writes a permission into the policy as AWS does', async () => {
    const QueueUrl = await sqs.createQueue();
    await add(QueueUrl, 'one_Label-1');
    const { Policy } = await sqs.attributes(QueueUrl);
    expect(Policy).toBe(
      JSON.stringify({
        Version: '2008-10-17',
        Id: `${arnOf(QueueUrl)}/SQSDefaultPolicy`,
        Statement: [
          {
            Sid: 'one_Label-1',
            Effect: 'Allow',
            Principal: { AWS: rootOf(account) },
            Action: 'SQS:ReceiveMessage',
            Resource: arnOf(QueueUrl),
          },
        ],
      }),
    );
  });

  it('writes several accounts and actions as lists', async () => {
    const QueueUrl = await sqs.createQueue();
    await sqs.client.addPermission({
      QueueUrl,
      Label: 'many',
      AWSAccountIds: [account, '668614515564'],
      Actions: ['SendMessage', '*'],
    });
    expect(await policyOf(QueueUrl)).toMatchObject({
      Statement: [
        {
          Principal: { AWS: [rootOf(account), rootOf('668614515564')] },
          Action: ['SQS:SendMessage', 'SQS:*'],
        },
      ],
    });
  });

  it('removes the permission with a label, and the policy with its last permission', async () => {
    const QueueUrl = await sqs.createQueue();
    await add(QueueUrl, 'first');
    await add(QueueUrl, 'second');
    await sqs.client.removePermission({ QueueUrl, Label: 'first' });
    expect(await labelsOf(QueueUrl)).toEqual(['second']);
    await sqs.client.removePermission({ QueueUrl, Label: 'second' });
    expect(await sqs.attributes(QueueUrl)).not.toHaveProperty('Policy');
  });

  it('refuses a label that is taken by another statement, and repeats the same permission', async () => {
    const QueueUrl = await sqs.createQueue();
    await add(QueueUrl, 'label');
    const taken = {
      code: 'InvalidParameterValue',
      status: 400,
      message: 'Value label for parameter Label is invalid. Reason: Already exists.',
    };
    expect(await refusal(add(QueueUrl, 'label', ['SendMessage']))).toEqual(taken);
    const other = { ...permission(QueueUrl), AWSAccountIds: ['668614515564'] };
    expect(await refusal(sqs.client.addPermission(other))).toEqual(taken);
    await add(QueueUrl, 'label');
    await add(QueueUrl, 'Label');
    expect(await labelsOf(QueueUrl)).toEqual(['label', 'Label']);
  });

  it('refuses to remove a label that no statement has', async () => {
    const QueueUrl = await sqs.createQueue();
    const remove = () => refusal(sqs.client.removePermission({ QueueUrl, Label: 'unknown' }));
    expect(await remove()).toEqual({
      code: 'InvalidParameterValue',
      status: 400,
      message: "Value unknown for parameter Label is invalid. Reason: can't find label.",
    });
    await add(QueueUrl, 'known');
    expect(await remove()).toEqual({
      code: 'InvalidParameterValue',
      status: 400,
      message:
        "Value unknown for parameter Label is invalid. Reason: can't find label on existing policy.",
    });
    expect(await labelsOf(QueueUrl)).toEqual(['known']);
  });

  it('adds to a policy that was set, and leaves the rest of it as it is', async () => {
    const Version = '2012-10-17';
    const policy = { Version, Id: 'mine', Statement: { Sid: 'own', ...denial } };
    const QueueUrl = await sqs.createQueue({ Policy: JSON.stringify(policy) });
    expect(await refusal(add(QueueUrl, 'own'))).toMatchObject({
      message: 'Value own for parameter Label is invalid. Reason: Already exists.',
    });
    await add(QueueUrl, 'added');
    expect(await policyOf(QueueUrl)).toEqual({
      ...policy,
      Statement: [policy.Statement, expect.objectContaining({ Sid: 'added', Effect: 'Allow' })],
    });
    await sqs.client.removePermission({ QueueUrl, Label: 'own' });
    expect(await labelsOf(QueueUrl)).toEqual(['added']);

    const Policy = JSON.stringify({ Statement: [denial, denial] });
    await sqs.client.setQueueAttributes({ QueueUrl, Attributes: { Policy } });
    await add(QueueUrl, 'added');
    expect(await policyOf(QueueUrl)).toEqual({
      Statement: [denial, denial, expect.objectContaining({ Sid: 'added' })],
    });
    await sqs.client.removePermission({ QueueUrl, Label: 'added' });
    expect(await policyOf(QueueUrl)).toEqual({ Statement: [denial, denial] });
  });

  it('counts as a change of attributes', async () => {
    const QueueUrl = await sqs.createQueue();
    const age = () =>
      sqs.database.pool.query(
        `update trunkline.queues set modified_at = '2020-01-01T00:00Z' where name = $1`,
        [queueName(QueueUrl)],
      );
    const modifiedAt = async () =>
      Number((await sqs.attributes(QueueUrl))['LastModifiedTimestamp']);
    await age();
    await add(QueueUrl, 'label');
    expect(await modifiedAt()).toBeGreaterThan(1_700_000_000);
    await age();
    await sqs.client.removePermission({ QueueUrl, Label: 'label' });
    expect(await modifiedAt()).toBeGreaterThan(1_700_000_000);
  });

  it.each([
    ['no label', { Label: undefined }, 'The request must contain the parameter Label.'],
    ['an empty label', { Label: '' }, 'The request must contain the parameter Label.'],
    ['no actions', { Actions: undefined }, 'The request must contain the parameter Actions.'],
    [
      'an empty list of actions',
      { Actions: [] },
      'The request must contain the parameter Actions.',
    ],
  ])('requires what AWS requires: %s', async (_what, given, message) => {
    const input = { ...permission(await sqs.createQueue()), ...given };
    expect(await refusal(sqs.client.addPermission(input))).toEqual({
      code: 'MissingParameter',
      status: 400,
      message,
    });
    if ('Label' in given) {
      expect(await refusal(sqs.client.removePermission(input))).toMatchObject({
        code: 'MissingParameter',
        message,
      });
    }
  });

  const labelForm =
    'Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length';
  it.each([
    [
      'a label with a space',
      { Label: 'a b' },
      `Value a b for parameter Label is invalid. Reason: ${labelForm}`,
    ],
    [
      'a label of 81 characters',
      { Label: 'x'.repeat(81) },
      `Value ${'x'.repeat(81)} for parameter Label is invalid. Reason: ${labelForm}`,
    ],
    [
      'no accounts',
      { AWSAccountIds: [] },
      'Value [] for parameter PrincipalId is invalid. Reason: Unable to verify.',
    ],
    [
      'an ARN in place of an account',
      { AWSAccountIds: [account, 'arn:aws:iam::1:user/a'] },
      'Value [arn:aws:iam::1:user/a] for parameter PrincipalId is invalid. Reason: Unable to verify principal.',
    ],
    ...[
      'AddPermission',
      'SetQueueAttributes',
      'ListQueues',
      'TagQueue',
      'StartMessageMoveTask',
    ].map((action): [string, object, string] => [
      action,
      { Actions: ['SendMessage', action] },
      `Value SQS:${action} for parameter ActionName is invalid. Reason: Only the queue owner is allowed to invoke this action.`,
    ]),
    ...['SendMessageBatch', 'Other', ''].map((action): [string, object, string] => [
      `the action "${action}"`,
      { Actions: [action, 'SendMessage'] },
      `Value SQS:${action} for parameter ActionName is invalid. Reason: Please refer to the appropriate WSDL for a list of valid actions.`,
    ]),
  ])('refuses a permission with %s', async (_what, given, message) => {
    const QueueUrl = await sqs.createQueue();
    const input = Object.assign(permission(QueueUrl), given);
    expect(await refusal(sqs.client.addPermission(input))).toEqual({
      code: 'InvalidParameterValue',
      status: 400,
      message,
    });
    expect(await policyOf(QueueUrl)).toBeUndefined();
  });

  it('accepts every action that AWS lets others do, at most seven in a permission', async () => {
    const QueueUrl = await sqs.createQueue();
    const actions = [
      'ChangeMessageVisibility',
      'DeleteMessage',
      'GetQueueAttributes',
      'GetQueueUrl',
      'ListDeadLetterSourceQueues',
      'PurgeQueue',
      'ReceiveMessage',
      'SendMessage',
    ];
    expect(await refusal(add(QueueUrl, 'eight', actions))).toEqual({
      code: 'OverLimit',
      status: 403,
      message: '8 Actions were found, maximum allowed is 7.',
    });
    await add(QueueUrl, 'seven', actions.slice(1));
    await add(QueueUrl, 'first', actions.slice(0, 1));
    expect(await labelsOf(QueueUrl)).toEqual(['seven', 'first']);
  });

  it('keeps at most twenty permissions', async () => {
    const QueueUrl = await sqs.createQueue();
    for (let number = 1; number <= 20; number += 1) {
      await add(QueueUrl, `label-${number}`);
    }
    expect(await refusal(add(QueueUrl, 'label-21'))).toEqual({
      code: 'OverLimit',
      status: 403,
      message: '21 Statements were found, maximum allowed is 20.',
    });
    expect(await labelsOf(QueueUrl)).toHaveLength(20);
  });

  it.each([
    [
      'more than 8192 bytes',
      { Id: 'x'.repeat(8_192), Statement: [denial] },
      'Submitted policy is over max allowed size.',
    ],
    [
      'more than twenty statements',
      { Statement: Array(21).fill(denial) },
      '21 statements were found in the submitted policy, max allowed is 20',
    ],
    [
      'more than seven actions in a statement',
      { Statement: [denial, { ...denial, Action: Array(8).fill('sqs:SendMessage') }] },
      '8 actions were found in a statement from the submitted policy, max allowed is 7',
    ],
    [
      'more than ten conditions in a statement',
      {
        Statement: {
          ...denial,
          Condition: {
            StringEquals: Object.fromEntries(elevenKeys.map((key) => [`aws:${key}`, 'x'])),
          },
        },
      },
      '11 conditions were found in a statement from the submitted policy, max allowed is 10',
    ],
  ])('refuses a policy with %s', async (_what, policy, message) => {
    const overLimit = { code: 'OverLimit', status: 403, message };
    const Policy = JSON.stringify(policy);
    expect(await refusal(sqs.createQueue({ Policy }))).toEqual(overLimit);
    const QueueUrl = await sqs.createQueue();
    expect(
      await refusal(sqs.client.setQueueAttributes({ QueueUrl, Attributes: { Policy } })),
    ).toEqual(overLimit);
  });

  it('refuses a policy with more than fifty principals in a statement', async () => {
    const policy = (length: number) => {
      const AWS = Array.from({ length }, (_, number) => String(100_000_000_000 + number));
      const twice = { AWS: [...AWS, ...AWS] };
      return JSON.stringify({ Statement: { ...denial, Principal: twice } });
    };
    await sqs.createQueue({ Policy: policy(50) });
    expect(await refusal(sqs.createQueue({ Policy: policy(51) }))).toEqual({
      code: 'InvalidAttributeValue',
      status: 400,
      message:
        'Invalid value for the parameter 51 principals were found in a statement from the submitted policy, max allowed is 50.',
    });
  });

  it.each([
    [
      'a part that it does not understand',
      { Condition: { StringMatches: { 'aws:username': 'x' } } },
      {
        code: 'InvalidAttributeValue',
        status: 400,
        message:
          'Invalid value for the parameter Policy. Reason: StringMatches is not a condition operator.',
      },
    ],
    [
      'an action that SQS does not have',
      { Action: 'SQS:SendMessageBatch' },
      {
        code: 'InvalidParameterValue',
        status: 400,
        message:
          'Value SQS:SendMessageBatch for parameter ActionName is invalid. Reason: Please refer to the appropriate WSDL for a list of valid actions.',
      },
    ],
  ])('refuses a policy with %s', async (_what, parts, expected) => {
    const Policy = JSON.stringify({ Statement: { ...denial, ...parts } });
    expect(await refusal(sqs.createQueue({ Policy }))).toEqual(expected);
    const QueueUrl = await sqs.createQueue();
    const setting = sqs.client.setQueueAttributes({ QueueUrl, Attributes: { Policy } });
    expect(await refusal(setting)).toEqual(expected);
    expect(await policyOf(QueueUrl)).toBeUndefined();
  });

  it('keeps a policy below its maximum size when permissions are added', async () => {
    const Policy = JSON.stringify({ Id: 'x'.repeat(8_000), Statement: [denial] });
    const QueueUrl = await sqs.createQueue({ Policy });
    expect(await refusal(add(QueueUrl, 'label'))).toMatchObject({
      code: 'OverLimit',
      message: 'Submitted policy is over max allowed size.',
    });
    expect((await sqs.attributes(QueueUrl))['Policy']).toBe(Policy);
  });
});

describe('Permissions on the wire', () => {
  const server = useQueue();

  it('are read from numbered parameters and answered without a result', async () => {
    const added = await sendForm(server.queueUrl, {
      Action: 'AddPermission',
      Label: 'label',
      'AWSAccountId.1': account,
      'AWSAccountId.2': '668614515564',
      'ActionName.1': 'SendMessage',
    });
    expect(added.body).toMatch(/<AddPermissionResponse xmlns="[^"]*"><ResponseMetadata>/);
    const { body } = await sendForm(server.queueUrl, {
      Action: 'GetQueueAttributes',
      'AttributeName.1': 'Policy',
    });
    expect(body).toContain(`&quot;AWS&quot;:[&quot;${rootOf(account)}&quot;,`);
    const removed = await sendJson(server.url, 'RemovePermission', {
      QueueUrl: server.queueUrl,
      Label: 'label',
    });
    expect(removed).toMatchObject({ status: 200, body: '' });
  });
});
