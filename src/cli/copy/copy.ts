import type { Argv } from 'yargs';
import { invalidValue, singleString, wholeNumber } from '../arguments/options.ts';
import { CommandError } from '../command-error.ts';
import { host } from '../terminal/host.ts';
import { clearProgress, remark, report, showProgress } from '../terminal/output.ts';
import { untilStopped } from '../terminal/stopping.ts';
import type { Endpoint } from './endpoint.ts';
import type { CopiedQueue } from './queues.ts';

const profile = singleString('A profile of the AWS CLI with the credentials');

/** The command that moves from one SQS endpoint to another. */
export function copyCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'copy',
    'Copy queues between Trunkline, AWS and other servers, then move their messages',
    (options) =>
      options
        .options({
          from: {
            type: 'string',
            demandOption: true,
            requiresArg: true,
            describe: 'The URL of an endpoint, or of one queue',
          },
          to: { type: 'string', demandOption: true, requiresArg: true, describe: 'The same' },
          queues: {
            type: 'string',
            default: '*',
            requiresArg: true,
            describe: 'Only queues with such names, as in orders*',
          },
          'move-messages': {
            type: 'boolean',
            default: false,
            describe:
              'Move the messages of queues that were copied. Each is deleted at the source once the target has it',
          },
          'from-profile': profile,
          'to-profile': profile,
          timeout: wholeNumber('Seconds that each call may take, including retries; 30 by default'),
        })
        .example('$0 copy --from http://elasticmq:9324 --to http://127.0.0.1:9324', ''),
    async ({ queues: pattern, moveMessages, json, timeout = 30, ...sides }) => {
      // The SDK would use the default profile, which may be of another account.
      if (sides.fromProfile === '' || sides.toProfile === '') {
        throw new CommandError('The name of a profile cannot be empty.');
      }
      if (timeout < 2 || timeout > 3_600) {
        throw invalidValue('--timeout must be from 2 to 3600 seconds.', timeout);
      }
      // The SDK takes longer to load than most commands take.
      const { openEndpoint } = await import('./endpoint.ts');
      const { copyQueues, findQueues } = await import('./queues.ts');
      const from = openEndpoint(sides.from, sides.fromProfile, timeout);
      const to = openEndpoint(sides.to, sides.toProfile, timeout);
      const queues = await findQueues(from, to, pattern);
      if (moveMessages) {
        await move(from, to, queues, json);
        return;
      }
      const refused = await copyQueues(from, to, queues, remark);
      const names = queues.map(({ targetName }) => targetName);
      report(
        json,
        { queues: names, refused },
        `Queues copied: ${names.length}. Their messages stay where they are. To move them, add --move-messages.`,
      );
      if (refused.length > 0) {
        remark(`Some attributes were not copied:\n${refused.join('\n')}`);
        host().exitCode = 1;
      }
    },
  );
}

const showPauseMs = 250;

async function move(
  from: Endpoint,
  to: Endpoint,
  queues: readonly CopiedQueue[],
  json: boolean,
): Promise<void> {
  const { MessageMove } = await import('./messages.ts');
  await untilStopped(async (signal) => {
    const messages = new MessageMove(from, to, signal);
    const { progress } = messages;
    const total = await messages.count(queues);
    const shown = setInterval(
      () => showProgress(`${progress.moved} of ${total}`, progress.moved / Math.max(total, 1)),
      showPauseMs,
    );
    try {
      await messages.run(queues);
    } catch (error) {
      throw error instanceof CommandError && progress.moved > 0
        ? new CommandError(
            `${error.message}\nMessages moved so far: ${progress.moved}. To continue, run this again.`,
          )
        : error;
    } finally {
      clearInterval(shown);
      clearProgress();
    }
    const { moved, refused, reason, left } = progress;
    report(json, { ...progress, wasStopped: signal.aborted }, `Messages moved: ${moved}.`);
    if (refused > 0) {
      remark(`The target refused ${refused}, which remain at the source: ${reason}`);
    }
    if (left > 0) {
      remark(
        `About ${left} are still at the source, for example in flight or delayed. To move them, run this again.`,
      );
    }
    host().exitCode = refused > 0 || signal.aborted ? 1 : 0;
  });
}
