import type { Argv } from 'yargs';
import { withDatabases } from './command-database.ts';
import { queueName } from './options.ts';
import { report } from './output.ts';

export function describePause(queue: string, pausedAt: Date, pausedBy: string | null): string {
  return `${queue} was paused by ${pausedBy} at ${pausedAt.toISOString()}. Retention keeps running, so its messages still expire.`;
}

export function pauseCommands(parser: Argv<{ json: boolean }>) {
  return parser
    .command(
      'pause <queue>',
      'Stop delivering messages from a queue',
      (options) => options.positional('queue', queueName),
      ({ queue, json }) =>
        withDatabases({ queue }, async ({ findQueue, actor }) => {
          const { id, home } = await findQueue(queue);
          const isChanged = await home.store.pauseQueue(id, actor.name, actor);
          const { pausedAt, pausedBy } = await home.store.readPause(id);
          report(
            json,
            { queueName: queue, isChanged, pausedAt, pausedBy },
            pausedAt ? describePause(queue, pausedAt, pausedBy) : `${queue} was resumed meanwhile.`,
          );
        }),
    )
    .command(
      'resume <queue>',
      'Deliver messages from a paused queue again',
      (options) => options.positional('queue', queueName),
      ({ queue, json }) =>
        withDatabases({ queue }, async ({ findQueue, actor }) => {
          const { id, home } = await findQueue(queue);
          const isChanged = await home.store.resumeQueue(id, actor);
          report(
            json,
            { queueName: queue, isChanged },
            isChanged ? `Resumed ${queue}.` : `${queue} is not paused.`,
          );
        }),
    );
}
