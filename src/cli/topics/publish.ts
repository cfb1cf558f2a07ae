import type { Argv } from 'yargs';
import {
  messageBody,
  messageOptions,
  readAttributes,
  readStandardInput,
} from '../message-input.ts';
import { report } from '../output.ts';
import { singleString, topicName } from './options.ts';
import { withTopic } from './topic-database.ts';

export function publishCommand(parser: Argv<{ json: boolean }>): void {
  parser.command(
    'publish <topic> [message]',
    'Publish a message to a topic',
    (options) =>
      options
        .positional('topic', topicName)
        .positional('message', messageBody)
        .options({ ...messageOptions, subject: singleString("The envelope's subject") }),
    ({ topic, message, subject, attribute, group, deduplicationId, json }) =>
      withTopic(topic, async ({ trunkline, topics, located }) => {
        await topics.routeSubscriptions(located);
        const published = await trunkline.publish({
          topicName: topic,
          message: message ?? (await readStandardInput()),
          subject,
          messageAttributes: readAttributes(attribute),
          messageGroupId: group,
          messageDeduplicationId: deduplicationId,
        });
        report(json, published, `Published the message ${published.messageId}.`);
      }),
  );
}
