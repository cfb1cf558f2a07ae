import { principalArn } from '../../access/access.ts';
import { structure, text } from '../../sqs/shapes/schema.ts';
import { defineOperation } from '../operations/operation.ts';
import type { Service } from '../operations/service.ts';

/** As on AWS, this needs no permission. Terraform calls it to validate credentials and find the account. */
const getCallerIdentity = defineOperation({
  action: 'GetCallerIdentity',
  shapes: {
    input: structure({}),
    output: structure({ Arn: text(), UserId: text(), Account: text() }),
  },
  run: async ({ access }) => ({
    Arn: principalArn(access),
    UserId: access.senderId,
    Account: access.accountId,
  }),
});

export const sts: Service = {
  name: 'sts',
  version: '2011-06-15',
  xmlNamespace: 'https://sts.amazonaws.com/doc/2011-06-15/',
  operations: new Map([[getCallerIdentity.action, getCallerIdentity]]),
  scope: 'The only STS action that Trunkline supports is GetCallerIdentity.',
};
