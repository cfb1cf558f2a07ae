import type { Argv } from 'yargs';
import { lossesOfQueueDeletion } from '../../admin/losses.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { confirmLosses } from '../terminal/confirm.ts';
import { report } from '../terminal/output.ts';

/** These are not subcommands of `queues`, which takes any other word for a prefix. */
export function createAndDeleteCommands(parser: Argv<{ json: boolean }>): Argv<{ json: boolean }> {
  return parser
    .command(
      'create <queue>',
      'Create a queue; a name ending in .fifo makes it FIFO',
      (options) => options.positional('queue', queueName),
      ({ queue, json }) =>
        withDatabases('main', async ({ databases, accountId, config, actor }) => {
          const address = { accountId, name: queue };
          const isNew = (await databases.findQueue(address)) === undefined;
          const request = {
            attributes: queue.endsWith('.fifo') ? { FifoQueue: 'true' } : {},
            tags: {},
            cooldownSeconds: config.deletedNameCooldownSeconds,
          };
          await databases.createQueue(address, request, actor);
          report(
            json,
            { queueName: queue, isNew },
            isNew ? `Created the queue ${queue}.` : `The queue ${queue} already exists.`,
          );
        }),
    )
    .command(
      'delete <queue>',
      'Delete a queue, its messages and its archive',
      (options) =>
        options
          .positional('queue', queueName)
          .option('yes', { type: 'boolean', default: false, describe: 'Do not ask' }),
      ({ queue, yes, json }) =>
        withDatabases({ queue }, async ({ databases, findQueue, actor }) => {
          const located = await findQueue(queue);
          if (!yes) {
            await confirmLosses(`Delete the queue ${queue}?`, async () =>
              lossesOfQueueDeletion(databases, await findQueue(queue)),
            );
          }
          await databases.deleteQueue(located, actor);
          report(json, { queueName: queue }, `Deleted the queue ${queue}.`);
        }),
    );
}
