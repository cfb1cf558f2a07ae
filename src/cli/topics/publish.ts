import type { Argv } from 'yargs';
import { Topics } from '../../engine/topics/topics.ts';
import { watchForDuplicates } from '../../postgres/stores/duplicates.ts';
import {
  messageBody,
  messageOptions,
  readAttributes,
  readStandardInput,
} from '../arguments/message-input.ts';
import { singleString } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { reportSend } from '../messages/send-report.ts';
import { findTopic } from './find-topic.ts';
import { topicName } from './options.ts';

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
        const body = message ?? (await readStandardInput());
        const isDuplicate = await watchForDuplicates(located.home.pools.requests, topic);
        const published = await trunkline.publish({
          topicName: topic,
          message: body,
          subject,
          messageAttributes: readAttributes(attribute),
          priority,
          messageGroupId: group,
          messageDeduplicationId: deduplicationId,
        });
        reportSend(json, 'Published', published, isDuplicate);
      }),
  );
}
