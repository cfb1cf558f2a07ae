import type { Argv } from 'yargs';
import { listPausedGroups } from '../../admin/console/messages/message-groups.ts';
import { parseDuration } from '../../admin/duration.ts';
import { withRetentionNote } from '../../admin/pause-retention.ts';
import { invalidValue, queueName, singleString } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { CommandError } from '../command-error.ts';
import { report } from '../terminal/output.ts';

const maxSeconds = 365 * 86_400;

const groupOption = singleString('Only this message group');

const unchangedRetention = 'Retention keeps running, so its messages still expire.';

export function describePause(
  queue: string,
  pausedAt: Date,
  pausedBy: string | null,
  retentionNote: string = 'Retention keeps running.',
): string {
  return `${queue} was paused by ${pausedBy} at ${pausedAt.toISOString()}. ${retentionNote}`;
}

export function pauseCommands(parser: Argv<{ json: boolean }>) {
  return parser
    .command(
      'pause <queue>',
      'Stop delivering messages from a queue or one of its groups',
      (options) =>
        options.positional('queue', queueName).options({
          group: groupOption,
          for: {
            type: 'string',
            requiresArg: true,
            describe: 'How long to pause the group, such as 90s or 1h',
            coerce: toSeconds,
          },
        }),
      ({ queue, group, for: seconds = null, json }) =>
        withDatabases({ queue }, async ({ findQueue, actor }) => {
          if (group === undefined && seconds !== null) {
            throw new CommandError(
              '--for needs --group. A whole queue stays paused until it is resumed.',
            );
          }
          const found = await findQueue(queue);
          const { id, home } = found;
          if (group !== undefined) {
            const pause = { groupId: group, seconds, pausedBy: actor.name };
            const [pausedUntil, retentionNote] = await withRetentionNote(found, () =>
              home.store.pauseGroup(found, pause, actor),
            );
            report(
              json,
              { queueName: queue, messageGroupId: group, pausedUntil, retentionNote },
              `The group ${group} of ${queue} is paused until ${pausedUntil?.toISOString() ?? 'it is resumed'}. ${retentionNote ?? unchangedRetention}`,
            );
            return;
          }
          const [isChanged, retentionNote] = await withRetentionNote(found, () =>
            home.store.pauseQueue(found, actor.name, actor),
          );
          const { pausedAt, pausedBy } = await home.store.readPause(id);
          report(
            json,
            { queueName: queue, isChanged, pausedAt, pausedBy, retentionNote },
            pausedAt
              ? describePause(queue, pausedAt, pausedBy, retentionNote ?? unchangedRetention)
              : `${queue} was resumed meanwhile.`,
          );
        }),
    )
    .command(
      'resume <queue>',
      'Deliver messages from a paused queue or group again',
      (options) => options.positional('queue', queueName).options({ group: groupOption }),
      ({ queue, group, json }) =>
        withDatabases({ queue }, async ({ findQueue, actor }) => {
          const found = await findQueue(queue);
          const { home } = found;
          if (group !== undefined) {
            const [isChanged, retentionNote] = await withRetentionNote(found, () =>
              home.store.resumeGroup(found, group, actor),
            );
            const result = isChanged
              ? `Resumed the group ${group} of ${queue}.`
              : `The group ${group} of ${queue} is not paused.`;
            report(
              json,
              { queueName: queue, messageGroupId: group, isChanged, retentionNote },
              withNote(result, retentionNote),
            );
            return;
          }
          const [isChanged, retentionNote] = await withRetentionNote(found, () =>
            home.store.resumeQueue(found, actor),
          );
          const groups = (await listPausedGroups(home.statements, found)).groups.map(
            ({ messageGroupId }) => messageGroupId,
          );
          const result = isChanged ? `Resumed ${queue}.` : `${queue} is not paused.`;
          report(
            json,
            { queueName: queue, isChanged, retentionNote },
            withNote(result + describePausedGroups(groups), retentionNote),
          );
        }),
    );
}

function withNote(text: string, note: string | null): string {
  return note === null ? text : `${text} ${note}`;
}

function describePausedGroups(groups: readonly string[]): string {
  const listed = groups.slice(0, 10).join(', ') + (groups.length > 10 ? ' and others' : '');
  return groups.length > 0
    ? ` These groups stay paused until you pass --group or their time ends: ${listed}.`
    : '';
}

function toSeconds(value: string): number {
  const seconds = parseDuration(value);
  if (seconds === undefined || seconds > maxSeconds) {
    throw invalidValue(
      '--for must be a whole number with a unit, such as 90s, 30m or 1h, and at most 365d.',
      value,
    );
  }
  return seconds;
}
