import type { Options } from 'yargs';
import { readJsonText } from '../config/input/json.ts';
import { queueArn } from '../sqs/queue-address.ts';

/** What a word after --allow stands for. */
const permissions: Readonly<Record<string, readonly string[]>> = {
  send: ['SendMessage', 'GetQueueUrl', 'GetQueueAttributes'],
  receive: [
    'ReceiveMessage',
    'DeleteMessage',
    'ChangeMessageVisibility',
    'GetQueueUrl',
    'GetQueueAttributes',
  ],
  all: ['*'],
};

function splitAtCommas(values: string[]): string[] {
  return values.flatMap((value) => value.split(','));
}

export const policyOptions = {
  allow: {
    array: true,
    choices: Object.keys(permissions),
    coerce: splitAtCommas,
    describe: 'What the key may do with the queues',
  },
  queues: {
    type: 'string',
    array: true,
    coerce: splitAtCommas,
    describe: "Names of the queues, with * for any text, as in 'orders*'",
  },
  policy: {
    type: 'string',
    describe: 'A file with an AWS policy, instead of --allow and --queues',
    conflicts: ['allow', 'queues'],
  },
} as const satisfies Record<string, Options>;

export interface PolicyArguments {
  allow?: string[] | undefined;
  queues?: string[] | undefined;
  policy?: string | undefined;
}

/**
 * Returns the identity policy that the options describe. Without any, it allows everything in the account.
 *
 * @throws {InputError} when the file is unreadable or not JSON
 */
export function identityPolicy(
  { allow = ['all'], queues = ['*'], policy }: PolicyArguments,
  accountId: string,
): string {
  if (policy !== undefined) {
    return readJsonText(policy);
  }
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Action: [...new Set(allow.flatMap((word) => permissions[word] ?? []))].map(
          (action) => `sqs:${action}`,
        ),
        Resource: queues.map((name) => queueArn({ accountId, name }, '*')),
      },
    ],
  });
}
