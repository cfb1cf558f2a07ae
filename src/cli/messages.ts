import type { Argv } from 'yargs';
import type { MessageAttributeValues } from '../client/message-attributes.ts';
import { Trunkline } from '../client/trunkline.ts';
import { standardInput } from '../config/input/input-error.ts';
import { readVerbatim } from '../config/input/text.ts';
import { withLocatedQueue, withQueueDatabase } from './command-database.ts';
import { CommandError } from './command-error.ts';
import { confirm } from './confirm.ts';
import { queueName, wholeNumber } from './options.ts';
import { report } from './output.ts';
import { peekCommand } from './peek.ts';

/** The commands about the messages of a queue. */
export function messageCommands(parser: Argv<{ json: boolean }>) {
  return peekCommand(parser)
    .command(
      'send <queue> [body]',
      'Send a message',
      (options) =>
        options
          .positional('queue', queueName)
          .positional('body', {
            type: 'string',
            describe: 'The text; without it, standard input is sent as it is',
          })
          .options({
            attribute: {
              type: 'string',
              array: true,
              nargs: 1,
              default: [],
              describe: 'name=value or name:type=value; may be repeated',
            },
            group: { type: 'string', describe: 'The message group' },
            'deduplication-id': { type: 'string', describe: 'For FIFO queues' },
            delay: wholeNumber('Seconds until it is visible'),
          })
          .example('$0 send orders \'{"id": 1}\' --attribute priority:Number=5', '')
          .example('$0 send orders --delay 60 < order.json', ''),
      ({ queue, body, attribute, group, deduplicationId, delay, json }) =>
        withQueueDatabase(queue, async ({ pool }) => {
          const sent = await new Trunkline(pool).sendMessage({
            queueName: queue,
            messageBody: body ?? (await readStandardInput()),
            messageAttributes: readAttributes(attribute),
            messageGroupId: group,
            messageDeduplicationId: deduplicationId,
            delaySeconds: delay,
          });
          report(json, sent, `Sent the message ${sent.messageId}.`);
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
        withLocatedQueue(queue, async (located, databases) => {
          if (!yes) {
            await confirm(`Remove all messages of ${queue}, for good?`);
          }
          await databases.purgeQueue(located);
          report(json, { queueName: queue }, `All messages of ${queue} are removed.`);
        }),
    );
}

async function readStandardInput(): Promise<string> {
  if (process.stdin.isTTY) {
    throw new CommandError('Give the body of the message, or pass it to standard input.');
  }
  return await readVerbatim(process.stdin, standardInput);
}

/** @throws {CommandError} */
function readAttributes(given: readonly string[]): MessageAttributeValues {
  return Object.fromEntries(
    given.map((text) => {
      const [, name = '', dataType = 'String', value = ''] =
        /^([^:=]+)(?::([^=]+))?=(.*)$/s.exec(text) ?? [];
      if (name === '') {
        throw new CommandError(`--attribute must be name=value or name:type=value, not ${text}`);
      }
      return [
        name,
        dataType.startsWith('Binary')
          ? { dataType, binaryValue: Buffer.from(value, 'base64') }
          : { dataType, stringValue: value },
      ];
    }),
  );
}
