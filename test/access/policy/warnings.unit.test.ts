import { expect, it } from 'vitest';
import { compilePolicy } from '../../../src/access/policy/policy.ts';
import { findWarnings, type PolicyScope } from '../../../src/access/policy/warnings.ts';

const key: PolicyScope = { region: 'us-east-1', isRegionExplicit: false };
const queue: PolicyScope = { ...key, queue: { accountId: '000000000000', name: 'orders' } };
const elsewhere = 'arn:aws:sqs:eu-west-1:000000000000:orders';

function warningsOf(parts: object, scope: PolicyScope): string[] {
  const Statement = {
    Effect: 'Allow',
    Action: '*',
    Resource: '*',
    Principal: scope.queue && '*',
    ...parts,
  };
  const document = JSON.stringify({ Version: '2012-10-17', Statement });
  const policy = compilePolicy(document, scope.queue ? 'resource' : 'identity');
  expect(policy.problem).toBeUndefined();
  return findWarnings(policy, 'it', scope).map(({ text }) => text);
}

it.each<[object, PolicyScope, string]>([
  [{ Action: 'kms:Decrypt' }, key, 'no SQS action'],
  [{ Action: 'sqs:SendMessageBatch' }, key, 'single-message action'],
  [{ Resource: ['arn:aws:s3:::bucket', 'arn:aws:sqs:*::*'] }, key, 'any queue'],
  [{ Resource: `arn:aws:sqs:*:*:\${aws:PrincipalTag/team}` }, key, 'any queue'],
  [{ Action: 'sqs:*', Resource: 'arn:aws:sns:*' }, key, 'any queue'],
  [{ Action: 'sns:Publish', Resource: 'arn:aws:sqs:*' }, key, 'any topic'],
  [{ Resource: elsewhere }, key, 'TRUNKLINE_REGION'],
  [{ Resource: elsewhere }, { ...queue, isRegionExplicit: true }, 'TRUNKLINE_REGION'],
  [{ Resource: 'orders' }, queue, 'does not match arn:'],
  [{ Resource: undefined, NotResource: elsewhere }, queue, 'NotResource excludes'],
  [{ Principal: { Service: 's3.amazonaws.com' } }, queue, 'Principal'],
  [{ Principal: { AWS: 'arn:aws:iam::000000000000:role/worker' } }, queue, 'Principal'],
  [{ Condition: { Bool: { 'aws:SecureTransprot': true } } }, queue, 'aws:SecureTransprot'],
  [
    { Condition: { 'ForAllValues:ArnEquals': { 'aws:SourceArn': elsewhere } } },
    queue,
    'allows everyone',
  ],
  [
    { Effect: 'Deny', Condition: { StringNotEquals: { 'aws:SourceVpce': 'x' } } },
    key,
    'always applies',
  ],
])('warns about %j', (parts, scope, expected) => {
  expect(warningsOf(parts, scope)).toEqual([expect.stringContaining(expected)]);
});

it.each<[object, PolicyScope]>([
  [{ Action: ['kms:Decrypt', 'sqs:SendMessage'] }, key],
  [{ Resource: 'arn:aws:sqs:*' }, key],
  [{ Resource: `arn:aws:sqs:*:*:\${aws:username}` }, key],
  [{ Resource: elsewhere }, queue],
  [{ Action: 'sns:Publish', Resource: 'arn:aws:sns:*:*:events' }, key],
  [{ Principal: { Service: 'sns.amazonaws.com' } }, queue],
  [{ Condition: { ArnLike: { 'aws:SourceArn': 'arn:aws:sns:*' } } }, queue],
  [{ Effect: 'Deny', Condition: { ArnNotLike: { 'aws:SourceArn': 'arn:aws:sns:*' } } }, queue],
  [{ Resource: undefined, Principal: { AWS: 'arn:aws:iam::111122223333:root' } }, queue],
  [{ Effect: 'Deny', Condition: { Bool: { 'aws:SecureTransport': false } } }, queue],
])('does not warn about %j', (parts, scope) => {
  expect(warningsOf(parts, scope)).toEqual([]);
});
