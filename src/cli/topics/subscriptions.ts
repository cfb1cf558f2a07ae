import type { Argv } from 'yargs';
import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { addressFromArn, type QueueAddress, queueArn } from '../../sqs/queue-address.ts';
import {
  messageBody,
  messageOptions,
  readAttributes,
  readStandardInput,
} from '../arguments/message-input.ts';
import { queueName, singleString } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { remark, report } from '../terminal/output.ts';
import { findTopic } from './find-topic.ts';
import { filterOptions, readFilterPolicy, topicName } from './options.ts';

function addressOf(nameOrArn: string, accountId: string): QueueAddress {
  return addressFromArn(nameOrArn) ?? { accountId, name: nameOrArn };
}

function describeChanges(
  before: Record<string, string>,
  after: Record<string, string> = {},
): string {
  const changed = Object.keys({ ...before, ...after }).filter(
    (name) => before[name] !== after[name],
  );
  const summary = changed.length > 0 ? `Changed: ${changed.join(', ')}.` : 'Nothing changed.';
  return after['FilterPolicy'] === undefined || changed.includes('FilterPolicy')
    ? summary
    : `${summary}\nIts filter stays: ${after['FilterPolicy']}\nTo remove it, pass --filter-policy ''.`;
}

export function subscriptionCommands(parser: Argv<{ json: boolean }>): Argv<{ json: boolean }> {
  return parser
    .command(
      'subscribe <topic> <queue>',
      'Subscribe a queue, or change its subscription',
      (options) =>
        options
          .positional('topic', topicName)
          .positional('queue', queueName)
          .options({
            raw: { type: 'boolean', describe: 'Deliver messages without the SNS envelope' },
            ...filterOptions,
            'dead-letter-queue': singleString('The queue for failed deliveries'),
          }),
      ({ topic, queue, raw, filterPolicy, filterPolicyScope, deadLetterQueue, json }) =>
        withDatabases('main', async (context) => {
          const { trunkline, located } = await findTopic(context, topic);
          const target = addressOf(queue, context.accountId);
          const deadLetters = deadLetterQueue && addressOf(deadLetterQueue, target.accountId);
          const attributes = {
            ...(raw !== undefined && { RawMessageDelivery: raw }),
            ...(filterPolicy !== undefined && {
              FilterPolicy: filterPolicy && readFilterPolicy(filterPolicy),
            }),
            ...(filterPolicyScope && { FilterPolicyScope: filterPolicyScope }),
            ...(deadLetters !== undefined && {
              RedrivePolicy: deadLetters
                ? { deadLetterTargetArn: queueArn(deadLetters, context.config.region) }
                : ('' as const),
            }),
          };
          for (const address of deadLetters ? [target, deadLetters] : [target]) {
            await context.databases.route(located.home, address);
          }
          const request = { topicName: topic, queueName: queue };
          const { subscriptionArn, before, after } = await trunkline.transaction(
            async (transaction) => {
              const list = () => trunkline.listSubscriptions({ topicName: topic }, transaction);
              const earlier = await list();
              const arn = await trunkline.subscribe(request, transaction);
              await trunkline.setSubscriptionAttributes({ ...request, attributes }, transaction);
              const [before, after] = [earlier, await list()].map(
                (all) => all.find((one) => one.subscriptionArn === arn)?.attributes,
              );
              return { subscriptionArn: arn, before, after };
            },
          );
          report(
            json,
            { subscriptionArn, isNew: before === undefined },
            before === undefined
              ? `Subscribed ${queue} to ${topic}.`
              : `The queue ${queue} was already subscribed to ${topic}. ${describeChanges(before, after)}`,
          );
        }),
    )
    .command(
      'unsubscribe <topic> <queue>',
      'Remove a subscription',
      (options) => options.positional('topic', topicName).positional('queue', queueName),
      ({ topic, queue, json }) =>
        withDatabases('main', async (context) => {
          const { trunkline } = await findTopic(context, topic);
          const request = { topicName: topic, queueName: queue };
          if (!(await trunkline.unsubscribe(request))) {
            throw new CommandError(`The queue ${queue} is not subscribed to ${topic}.`);
          }
          report(json, request, `Unsubscribed ${queue} from ${topic}.`);
        }),
    )
    .command(
      'test-filter [message]',
      'Test a filter policy against a sample message',
      (options) =>
        options
          .positional('message', {
            ...messageBody,
            describe: 'For a filter on the body; defaults to standard input',
          })
          .options({ ...filterOptions, attribute: messageOptions.attribute })
          .demandOption('filter-policy'),
      ({ message, filterPolicy, filterPolicyScope, attribute, json }) =>
        withDatabases('main', async ({ pool }) => {
          const matches = await new Trunkline(pool).matchesFilterPolicy({
            filterPolicy: readFilterPolicy(filterPolicy),
            filterPolicyScope,
            message:
              message ?? (filterPolicyScope === 'MessageBody' ? await readStandardInput() : ''),
            messageAttributes: readAttributes(attribute),
          });
          report(json, { matches }, matches ? 'The filter matches.' : 'The filter does not match.');
          if (!matches && message !== undefined && filterPolicyScope === undefined) {
            remark(
              'Only attributes were tested. For the body, add --filter-policy-scope MessageBody.',
            );
          }
        }),
    );
}
