import type { Argv } from 'yargs';
import type { QueueDatabase } from '../../engine/queue-database.ts';
import type { Databases } from '../../engine/routing/databases.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { remark, report, table } from '../terminal/output.ts';
import { moveQueue } from './move-queue.ts';
import { planMoves, readPlacedQueues } from './spread-queues.ts';

const database = {
  type: 'string',
  demandOption: true,
  requiresArg: true,
  describe: 'The name of the database',
} as const;

/** The commands that move queues between databases. */
export function moveCommands<Options extends { json: boolean }>(parser: Argv<Options>) {
  return parser
    .command(
      'move <queue>',
      'Move a queue to another database, while it is used',
      (options) => options.positional('queue', queueName).option('to', database),
      ({ queue, to: target, json }) =>
        withDatabases('all', async ({ databases, accountId }) => {
          const address = { accountId, name: queue };
          const wasElsewhere = await moveQueue(
            databases,
            address,
            requireDatabase(databases, target),
          );
          report(
            json,
            { queueName: queue, database: target },
            wasElsewhere
              ? `The queue ${queue} lives in ${target} now. The servers bring its messages there.`
              : `The queue ${queue} lives in ${target} already.`,
          );
        }),
    )
    .command(
      'forward <queue>',
      'Let SQL programs in another database send to a queue',
      (options) => options.positional('queue', queueName).option('from', database),
      ({ queue: name, from, json }) =>
        withDatabases('all', async ({ databases, findQueue }) => {
          const queue = await findQueue(name);
          await databases.route(requireDatabase(databases, from), queue);
          report(
            json,
            { queueName: name, database: queue.home.name },
            from === queue.home.name
              ? `The queue ${name} is in ${from}, so it needs no forwarding there.`
              : `What programs send to ${name} in ${from} goes to ${queue.home.name}.`,
          );
        }),
    )
    .command(
      'spread',
      'Move queues to a database that was added, so that it gets its share',
      (options) =>
        options.option('to', database).option('dry-run', {
          type: 'boolean',
          default: false,
          describe: 'Only show which queues would move',
        }),
      ({ to: target, 'dry-run': isDryRun, json }) =>
        withDatabases('all', async ({ databases }) => {
          const home = requireDatabase(databases, target);
          const names = databases.all
            .filter((each) => !each.isNode || each.takesNewQueues || each === home)
            .map(({ name }) => name);
          const moves = planMoves(await readPlacedQueues(databases), names, target);
          const plan = table(
            ['queue', 'from', 'messages'],
            moves.map(({ name, databaseName, messages }) => [name, databaseName, `${messages}`]),
          );
          const leaving = moves.filter(({ databaseName }) => databaseName === databases.main.name);
          if (databases.isCluster && leaving.length > 0) {
            remark(
              `Warning: These queues ${isDryRun ? 'would leave' : 'are leaving'} the coordinator: ${leaving.map(({ name }) => name).join(', ')}. SQL and library calls to them on the coordinator are then routed, which is slower and needs more connections. To bring one back, run \`trunkline queues move <queue> --to main\`.`,
            );
          }
          if (!isDryRun) {
            for (const queue of moves) {
              await moveQueue(databases, queue, home);
              remark(`${queue.name} lives in ${target} now.`);
            }
          }
          report(json, moves, moves.length > 0 ? plan : `${target} has its share of the queues.`);
        }),
    );
}

function requireDatabase(databases: Databases, name: string): QueueDatabase {
  const found = databases.get(name);
  if (found === undefined) {
    throw new CommandError(
      `There is no database ${name}. ${databases.isCluster ? 'The cluster' : 'TRUNKLINE_DATABASES'} has ${databases.all.map((one) => one.name).join(', ')}.`,
    );
  }
  return found;
}
