import type { Argv } from 'yargs';
import { lossesOfTopicDeletion } from '../../admin/losses.ts';
import { listTopics, readTopicDetails } from '../../admin/topics/reports.ts';
import type { TopicDetails, TopicSummary } from '../../admin/topics/shapes.ts';
import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { Topics } from '../../engine/topics/topics.ts';
import { withDatabases } from '../command-database.ts';
import { confirmLosses } from '../terminal/confirm.ts';
import { remark, report, table } from '../terminal/output.ts';
import { findTopic } from './find-topic.ts';
import { topicName } from './options.ts';
import { subscriptionCommands } from './subscriptions.ts';

export function topicsCommand(parser: Argv<{ json: boolean }>): void {
  parser.command('topics', 'List and manage topics and their subscriptions', (commands) =>
    subscriptionCommands(topicCommands(commands)),
  );
}

function topicCommands(parser: Argv<{ json: boolean }>): Argv<{ json: boolean }> {
  return parser
    .command(
      ['list [prefix]', '$0'],
      'List topics',
      (options) =>
        options.positional('prefix', {
          type: 'string',
          default: '',
          describe: 'Only topics whose names start with this',
        }),
      ({ prefix, json }) =>
        withDatabases('main', async ({ databases, accountId }) => {
          const topics = await listTopics(databases, { accountId, prefix });
          report(json, topics, topics.length > 0 ? formatTopics(topics) : 'No topics found.');
        }),
    )
    .command(
      'show <topic>',
      'Show subscriptions and the latest failed deliveries',
      (options) => options.positional('topic', topicName),
      ({ topic, json }) =>
        withDatabases('main', async (context) => {
          const { located } = await findTopic(context, topic);
          const details = await readTopicDetails(located);
          report(json, details, formatDetails(details));
          if (details.hasMoreFailedDeliveries) {
            remark('The view trunkline.failed_deliveries has the earlier failed deliveries.');
          }
        }),
    )
    .command(
      'create <topic>',
      'Create a topic; a name ending in .fifo makes it FIFO',
      (options) => options.positional('topic', topicName),
      ({ topic, json }) =>
        withDatabases('main', async ({ databases, accountId }) => {
          const existing = await new Topics(databases).find({ accountId, name: topic });
          const home = existing?.home ?? databases.main;
          const isNew = await new Trunkline(home.pools.requests).createTopic({
            topicName: topic,
            attributes: { FifoTopic: topic.endsWith('.fifo') },
          });
          report(
            json,
            { topicName: topic, isNew },
            isNew ? `Created the topic ${topic}.` : `The topic ${topic} already exists.`,
          );
        }),
    )
    .command(
      'delete <topic>',
      'Delete a topic and its subscriptions',
      (options) =>
        options
          .positional('topic', topicName)
          .option('yes', { type: 'boolean', default: false, describe: 'Do not ask' }),
      ({ topic, yes, json }) =>
        withDatabases('main', async (context) => {
          const { trunkline, located } = await findTopic(context, topic);
          if (!yes) {
            await confirmLosses(`Delete the topic ${topic}?`, () =>
              lossesOfTopicDeletion(context.databases, located),
            );
          }
          await trunkline.deleteTopic({ topicName: topic });
          report(json, { topicName: topic }, `Deleted the topic ${topic}.`);
        }),
    );
}

function formatTopics(topics: readonly TopicSummary[]): string {
  return table(
    ['topic', 'subscriptions', 'failed deliveries', 'last failure'],
    topics.map((topic) => [
      topic.topicName,
      String(topic.subscriptions),
      String(topic.failedDeliveries),
      topic.lastFailedAt ?? '-',
    ]),
  );
}

function formatDetails({ subscriptions, failedDeliveries }: TopicDetails): string {
  const subscribed = table(
    ['queue', 'status', 'format', 'dead-letter queue', 'filter'],
    subscriptions.map((one) => [
      one.queueName,
      one.status,
      one.rawMessageDelivery ? 'raw' : 'envelope',
      one.deadLetterQueueName ?? '-',
      one.filterPolicy === null ? '-' : `${one.filterPolicyScope} ${one.filterPolicy}`,
    ]),
  );
  const failed = table(
    ['failed at', 'queue', 'reason', 'outcome', 'message id'],
    failedDeliveries.map((one) => [
      one.failedAt,
      one.queueName,
      one.reason,
      one.deadLetterQueueName === null ? 'dropped' : `sent to ${one.deadLetterQueueName}`,
      one.messageId,
    ]),
  );
  return [
    subscriptions.length > 0 ? subscribed : 'No subscriptions.',
    failedDeliveries.length > 0 ? failed : 'No failed deliveries.',
  ].join('\n\n');
}
