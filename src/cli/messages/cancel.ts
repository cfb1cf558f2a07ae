import type { Argv } from 'yargs';
import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { onlyResult } from '../../core/call.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { remark, report } from '../terminal/output.ts';

const uuid = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i;

export function cancelCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'cancel <queue> [key]',
    'Remove the unreceived message with a key, or any message by its ID',
    (options) =>
      options
        .positional('queue', queueName)
        .positional('key', { type: 'string', describe: 'The message key' })
        .option('id', { type: 'string', describe: 'A message ID, even of a message in flight' }),
    async ({ queue, key, id, json }) => {
      // In `cancel QUEUE ID --id`, the option is empty and the ID takes the place of the key.
      const [target, ...surplus] = [key, id || undefined].filter((one) => one !== undefined);
      if (target === undefined || surplus.length > 0) {
        throw new CommandError('Pass one key, or one message ID with --id.');
      }
      await withDatabases({ queue }, async ({ pool }) => {
        const trunkline = new Trunkline(pool);
        const isById = id !== undefined;
        const canceled = isById
          ? await cancelById(trunkline, queue, target)
          : await trunkline.cancelKeyedMessage({ queueName: queue, messageKey: target });
        const missing = isById
          ? 'No message in the queue has this ID.'
          : 'No message is waiting with this key.';
        report(json, { canceled }, canceled ? 'Canceled the message.' : missing);
        if (!canceled && !isById && uuid.test(target)) {
          remark(`If this is a message ID, run \`trunkline cancel ${queue} --id ${target}\`.`);
        }
      });
    },
  );
}

/** Fails if the message may still be delivered, because returning false would suggest that it is gone. */
async function cancelById(trunkline: Trunkline, queue: string, id: string): Promise<boolean> {
  const { outcome } = onlyResult(
    await trunkline.cancelMessages({ queueName: queue, messageIds: [id] }),
  );
  if (outcome === 'locked') {
    throw new CommandError(`The message ${id} is locked by an open transaction. Try again.`);
  }
  if (outcome === 'other_database') {
    throw new CommandError(
      `The message ${id} may be in another database. Try again when it has been forwarded.`,
    );
  }
  return outcome === 'discarded';
}
