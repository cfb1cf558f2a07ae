import type { Argv } from 'yargs';
import { queueName } from '../arguments/options.ts';
import { concurrencyOption, timeoutOption, urlOption } from './options.ts';

export function relayCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'relay <queue>',
    'Send the messages of a queue on to Amazon SQS, until stopped',
    (options) =>
      options
        .positional('queue', queueName)
        .options({
          to: urlOption('to', 'The URL of the target queue'),
          concurrency: { ...concurrencyOption, default: 10 },
          timeout: timeoutOption,
        })
        .example('$0 relay outbox --to https://sqs.us-east-1.amazonaws.com/123456789012/jobs', ''),
    async ({ queue, to, concurrency, timeout: timeoutSeconds }) => {
      // These take longer to load than most commands take to run.
      const { runDeliveries } = await import('./runner.ts');
      const { openSqsTarget } = await import('./sqs-target.ts');
      await runDeliveries({
        queueNames: [queue],
        concurrency,
        timeoutSeconds,
        openTarget: () => openSqsTarget(queue, to, timeoutSeconds),
      });
    },
  );
}
