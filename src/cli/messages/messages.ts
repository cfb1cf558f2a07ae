import type { Argv } from 'yargs';
import { lossesOfPurge } from '../../admin/losses.ts';
import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { watchForDuplicates } from '../../postgres/stores/duplicates.ts';
import {
  messageBody,
  messageOptions,
  readAttributes,
  readStandardInput,
} from '../arguments/message-input.ts';
import { queueName, wholeNumber } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { confirmLosses } from '../terminal/confirm.ts';
import { report } from '../terminal/output.ts';
import { cancelCommand } from './cancel.ts';
import { peekCommand } from './peek.ts';
import { reportSend } from './send-report.ts';
import { statusCommand } from './status.ts';

const keyedOutcomes = { sent: 'Sent', kept: 'Kept', replaced: 'Replaced' };

/** The commands about the messages of a queue. */
export function messageCommands(parser: Argv<{ json: boolean }>) {
  return cancelCommand(statusCommand(peekCommand(parser)))
    .command(
      'send <queue> [body]',
      'Send a message',
      (options) =>
        options
          .positional('queue', queueName)
          .positional('body', messageBody)
          .options({
            ...messageOptions,
            delay: wholeNumber('Seconds until it is visible'),
            key: { type: 'string', describe: 'At most one unreceived message has this key' },
            'on-conflict': {
              choices: ['keep', 'replace'],
              describe: 'What happens to that message; keep by default',
            } as const,
            'max-delay': wholeNumber(
              'Seconds from the first send after which replacements stop delaying it',
            ),
          })
          .conflicts('key', 'deduplication-id')
          .example('$0 send orders \'{"id": 1}\' --attribute quantity:Number=5', '')
          .example('$0 send orders --delay 60 < order.json', ''),
      ({
        queue,
        body,
        attribute,
        priority,
        group,
        deduplicationId,
        delay,
        key,
        onConflict,
        maxDelay,
        json,
      }) =>
        withDatabases({ queue }, async ({ pool }) => {
          const trunkline = new Trunkline(pool);
          const message = {
            queueName: queue,
            messageBody: body ?? (await readStandardInput()),
            messageAttributes: readAttributes(attribute),
            priority,
            messageGroupId: group,
            delaySeconds: delay,
          };
          if (key === undefined) {
            if (onConflict !== undefined || maxDelay !== undefined) {
              throw new CommandError('--on-conflict and --max-delay need --key.');
            }
            const isDuplicate = await watchForDuplicates(pool, queue);
            const sent = await trunkline.sendMessage({
              ...message,
              messageDeduplicationId: deduplicationId,
            });
            reportSend(json, 'Sent', sent, isDuplicate);
            return;
          }
          const sent = await trunkline.sendKeyedMessage({
            ...message,
            messageKey: key,
            onConflict,
            maxDelaySeconds: maxDelay,
          });
          report(json, sent, `${keyedOutcomes[sent.outcome]} the message ${sent.messageId}.`);
        }),
    )
    .command(
      'purge <queue>',
      'Remove all messages of a queue',
      (options) =>
        options
          .positional('queue', queueName)
          .option('yes', { type: 'boolean', default: false, describe: 'Do not ask' }),
      ({ queue, yes, json }) =>
        withDatabases({ queue }, async ({ databases, findQueue, actor }) => {
          const located = await findQueue(queue);
          if (!yes) {
            await confirmLosses(`Remove all messages of ${queue}, for good?`, async () =>
              lossesOfPurge(databases, await findQueue(queue)),
            );
          }
          await databases.purgeQueue(located, actor);
          report(json, { queueName: queue }, `All messages of ${queue} are removed.`);
        }),
    );
}
