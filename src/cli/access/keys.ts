import type { Argv, Options } from 'yargs';
import { type IssuedAccessKey, issueAccessKey } from '../../access/issue-access-key.ts';
import { SecretCipher } from '../../access/secret-cipher.ts';
import { warnAboutAccessKeys } from '../../admin/doctor/schema.ts';
import { reviewSubscriptionsWithKeys } from '../../admin/topics/doctor.ts';
import type { Config } from '../../config/config.ts';
import { readJsonText } from '../../config/input/json.ts';
import type { AccessKeyStore, StoredAccessKey } from '../../postgres/stores/access-key-store.ts';
import { queueArn } from '../../sqs/queue-address.ts';
import { withDatabases, withEachDatabase } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { remark, report, table } from '../terminal/output.ts';
import { flushOutput } from '../terminal/standard-output.ts';

const accessKeyId = { type: 'string', demandOption: true, describe: 'The access key id' } as const;

/** The commands about access keys. */
export function keysCommands(parser: Argv<{ json: boolean }>) {
  return parser
    .command(
      'create <user>',
      'Create an access key, and print its secret once',
      (options) =>
        options
          .positional('user', {
            type: 'string',
            demandOption: true,
            describe: 'A name for the program or person that uses the key',
          })
          .options({
            account: {
              type: 'string',
              describe: '12 digits; by default the account of the server',
            },
            ...policyOptions,
          })
          .example('$0 keys create billing', 'may do everything in the account')
          .example(
            "$0 keys create shop --allow send --queues 'orders*'",
            'only sends to some queues',
          ),
      ({ user, account, json, ...policy }) =>
        withDatabases('main', async ({ config, keys, pool }) => {
          const accountId = account ?? config.accountId;
          const owner = { accountId, userName: user, policy: identityPolicy(policy, accountId) };
          const isFirst = !(await keys.hasAny());
          await reportSecret(await issueAccessKey(keys, openCipher(config), owner), json);
          await warnAboutAccessKeys({ config, pool }, remark);
          if (isFirst) {
            await reviewSubscriptions();
          }
        }),
    )
    .command(
      'list',
      'List the access keys',
      (options) => options,
      ({ json }) =>
        withDatabases('main', async ({ keys }) => {
          const all = await keys.list();
          const data = all.map(
            ({ encryptedSecret: _secret, timesDisabled: _times, policy, ...key }) => ({
              ...key,
              policy: JSON.parse(policy),
            }),
          );
          report(json, data, all.length > 0 ? tableOfKeys(all) : 'There is no access key.');
        }),
    )
    .command(
      'enable <id>',
      'Accept an access key again',
      (options) => options.positional('id', accessKeyId),
      ({ id, json }) =>
        withDatabases('main', async ({ keys }) => {
          requireKey(await keys.change(id, { isEnabled: true }), id);
          report(json, { accessKeyId: id }, `The access key ${id} is enabled.`);
        }),
    )
    .command(
      'disable <id>',
      'Refuse an access key from now on',
      (options) => options.positional('id', accessKeyId),
      ({ id, json }) =>
        withDatabases('main', async ({ keys }) => {
          requireKey(await keys.change(id, { isEnabled: false }), id);
          report(
            json,
            { accessKeyId: id },
            `The access key ${id} is disabled. All servers refuse it within two seconds.`,
          );
        }),
    )
    .command(
      'rotate <id>',
      'Create another access key for the same user, with the same policy',
      (options) => options.positional('id', accessKeyId),
      ({ id, json }) =>
        withDatabases('main', async ({ config, keys, pool }) => {
          const present = requireKey(await keys.find(id), id);
          await reportSecret(await issueAccessKey(keys, openCipher(config), present), json);
          await warnAboutAccessKeys({ config, pool }, remark);
          remark(
            `The key ${id} still works. Delete it when \`trunkline keys list\` shows that nobody uses it.`,
          );
        }),
    )
    .command(
      'set-policy <id>',
      'Change what an access key may do',
      (options) => options.positional('id', accessKeyId).options(policyOptions),
      ({ id, json, ...options }) =>
        withDatabases('main', async ({ keys }) => {
          // Without any, the key would get to do everything.
          if (!(options.allow || options.queues || options.policy)) {
            throw new CommandError(
              'Specify what the key may do with --allow, --queues or --policy.',
            );
          }
          const { accountId } = requireKey(await keys.find(id), id);
          const policy = identityPolicy(options, accountId);
          requireKey(await keys.change(id, { policy }), id);
          report(
            json,
            { accessKeyId: id, policy: JSON.parse(policy) },
            `The access key ${id} has the new policy.`,
          );
        }),
    )
    .command(
      'delete <id>',
      'Delete an access key for good',
      (options) =>
        options.positional('id', accessKeyId).option('last', {
          type: 'boolean',
          default: false,
          describe: 'Delete it even if servers may accept requests without signatures then',
        }),
      ({ id, last, json }) =>
        withDatabases('main', async ({ keys }) => {
          requireKey(await keys.delete(id, last), id);
          report(json, { accessKeyId: id }, `The access key ${id} is deleted.`);
          if (!(await keys.hasAny())) {
            remark(
              'That was the last access key. A server without a root key now accepts unsigned requests if it listens on loopback or has TRUNKLINE_ALLOW_ANONYMOUS set.',
            );
          }
        }),
    )
    .command(
      'reencrypt',
      'Encrypt all secrets with the present TRUNKLINE_ENCRYPTION_KEY',
      (options) => options,
      ({ json }) =>
        withDatabases('main', async ({ config, keys }) => {
          const count = await reencrypt(keys, openCipher(config));
          report(
            json,
            { count },
            `${count} secrets are encrypted with TRUNKLINE_ENCRYPTION_KEY. Servers no longer need TRUNKLINE_PREVIOUS_ENCRYPTION_KEY.`,
          );
        }),
    )
    .demandCommand(1, 'Specify a subcommand.');
}

/** Anyone who reached the server could subscribe a queue before the first key. */
async function reviewSubscriptions(): Promise<void> {
  const remarks = await withEachDatabase(
    reviewSubscriptionsWithKeys,
    (_error, name = 'the database') => {
      remark(`Could not check the subscriptions in ${name}. Run \`trunkline doctor\`.`);
      return [];
    },
  );
  for (const text of remarks.flat()) {
    remark(text);
  }
}

function openCipher({ access }: Config): SecretCipher {
  if (access.encryptionKeys === undefined) {
    throw new CommandError(
      'Secrets are stored encrypted, but TRUNKLINE_ENCRYPTION_KEY is not set. Generate a key with `openssl rand -base64 32`, and set it here and on every server.',
    );
  }
  return new SecretCipher(access.encryptionKeys);
}

function requireKey<Found>(found: Found | undefined | false, id: string): Found {
  if (found === undefined || found === false) {
    throw new CommandError(
      `There is no access key ${id}. \`trunkline keys list\` lists the existing ones.`,
    );
  }
  return found;
}

/** In the form of a shell's or Docker's file of settings. */
async function reportSecret(key: IssuedAccessKey, isJson: boolean): Promise<void> {
  const text = `AWS_ACCESS_KEY_ID=${key.accessKeyId}\nAWS_SECRET_ACCESS_KEY=${key.secretAccessKey}`;
  report(isJson, key, text);
  // Even in front of `head` this is a failure, because nobody will ever know the secret.
  await flushOutput().catch(() => {
    throw new CommandError(
      `The access key ${key.accessKeyId} was created, but its secret could not be written to standard output. Create another key, and delete this one.`,
    );
  });
  remark('Keep the secret: it cannot be shown again.');
}

function tableOfKeys(keys: readonly StoredAccessKey[]): string {
  return table(
    ['access key id', 'account', 'user', 'state', 'created', 'last used'],
    keys.map((key) => [
      key.accessKeyId,
      key.accountId,
      key.userName,
      key.isEnabled ? 'enabled' : 'disabled',
      key.createdAt.toISOString().slice(0, 10),
      key.lastUsedAt === undefined ? 'never' : `${key.lastUsedAt.toISOString().slice(0, 13)}h`,
    ]),
  );
}

/**
 * Returns the number of secrets.
 *
 * @throws {CommandError} naming those that none of the server's encryption keys fits
 */
async function reencrypt(keys: AccessKeyStore, cipher: SecretCipher): Promise<number> {
  const all = await keys.list();
  const unknown: string[] = [];
  for (const { accessKeyId: id, encryptedSecret } of all) {
    const secret = cipher.decrypt(id, encryptedSecret);
    if (secret === undefined) {
      unknown.push(id);
    } else {
      await keys.replaceSecret(id, cipher.encrypt(id, secret));
    }
  }
  if (unknown.length > 0) {
    throw new CommandError(
      `These access keys were not re-encrypted, because their secrets were encrypted with another key: ${unknown.join(', ')}. Set that one as TRUNKLINE_PREVIOUS_ENCRYPTION_KEY and try again, or delete them.`,
    );
  }
  return all.length;
}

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

const policyOptions = {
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
    requiresArg: true,
    describe: 'A file with an AWS policy, instead of --allow and --queues',
    conflicts: ['allow', 'queues'],
  },
} as const satisfies Record<string, Options>;

interface PolicyArguments {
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
  { allow = ['all'], queues, policy }: PolicyArguments,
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
        Resource: (queues ?? ['*']).map((name) => queueArn({ accountId, name }, '*')),
      },
      ...(allow.includes('all') && queues === undefined
        ? [{ Effect: 'Allow', Action: ['sns:*'], Resource: [`arn:aws:sns:*:${accountId}:*`] }]
        : []),
    ],
  });
}
