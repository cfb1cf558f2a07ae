import type { Argv } from 'yargs';
import { Topics } from '../../engine/topics/topics.ts';
import { withDatabases } from '../command-database.ts';
import {
  messageBody,
  messageOptions,
  readAttributes,
  readStandardInput,
} from '../message-input.ts';
import { report } from '../output.ts';
import { findTopic } from './find-topic.ts';
import { singleString, topicName } from './options.ts';

export function publishCommand(parser: Argv<{ json: boolean }>): void {
  parser.command(
    'publish <topic> [message]',
    'Publish a message to a topic',
    (options) =>
      options
        .positional('topic', topicName)
        .positional('message', messageBody)
        .options({ ...messageOptions, subject: singleString("The envelope's subject") }),
    ({ topic, message, subject, attribute, priority, group, deduplicationId, json }) =>
      withDatabases('main', async (context) => {
        const { trunkline, located } = await findTopic(context, topic);
        await new Topics(context.databases).routeSubscriptions(located);
        const published = await trunkline.publish({
          topicName: topic,
          message: message ?? (await readStandardInput()),
          subject,
          messageAttributes: readAttributes(attribute),
          priority,
          messageGroupId: group,
          messageDeduplicationId: deduplicationId,
        });
        report(json, published, `Published the message ${published.messageId}.`);
      }),
  );
}
