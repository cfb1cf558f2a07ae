import type { Argv } from 'yargs';
import { CommandError } from './command-error.ts';
import { postLambdaEvent, postMessage } from './delivery/formats.ts';
import { HttpEndpoint } from './delivery/http-endpoint.ts';
import { concurrencyOption, timeoutOption, urlOption } from './delivery/options.ts';
import { queueName } from './options.ts';

export function pushCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'push <queue..>',
    'Deliver the messages of queues to an HTTP endpoint, until stopped',
    (options) =>
      options
        .positional('queue', { ...queueName, array: true, describe: 'The names of the queues' })
        .options({
          url: urlOption('url', 'Where to post the messages'),
          format: {
            choices: ['message', 'lambda'] as const,
            default: 'message',
            requiresArg: true,
            describe: "One message in each request, or a batch in Lambda's SQS event",
          },
          concurrency: { ...concurrencyOption, defaultDescription: '10, or 1 for lambda' },
          timeout: timeoutOption,
        })
        .example('$0 push emails --url http://127.0.0.1:8000/jobs', ''),
    async ({ queue: queueNames, url, format, concurrency, timeout: timeoutSeconds }) => {
      if (Array.isArray(format)) {
        throw new CommandError('--format must be given only once.');
      }
      // The runner loads Fastify for its log, which would slow down every other command.
      const { runDeliveries } = await import('./delivery/runner.ts');
      const isBatched = format === 'lambda';
      const post = isBatched ? postLambdaEvent : postMessage;
      await runDeliveries({
        queueNames,
        // Lambda's runtime emulator cannot take concurrent calls.
        concurrency: concurrency ?? (isBatched ? 1 : 10),
        timeoutSeconds,
        openTarget({ pushSecret }) {
          const endpoint = new HttpEndpoint(url, pushSecret);
          return { name: endpoint.origin, isBatched, deliver: (batch) => post(endpoint, batch) };
        },
      });
    },
  );
}
