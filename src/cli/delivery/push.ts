import type { Argv } from 'yargs';
import { queueName } from '../arguments/options.ts';
import { CommandError } from '../command-error.ts';
import { postLambdaEvent, postMessage, postMessageToEmulator } from './formats.ts';
import { HttpEndpoint } from './http-endpoint.ts';
import {
  backoffOption,
  batchSizeOption,
  concurrencyOption,
  timeoutOption,
  timeoutRange,
  urlOption,
} from './options.ts';
import { backoffFrom } from './rules.ts';

const emulatorPath = /^\/2015-03-31\/functions\/[^/]+\/invocations\/?$/;
const emulatorWarning =
  'This URL invokes a Lambda function. If the function expects an SQS event, add --format lambda.';
/** The libraries of Standard Webhooks refuse an older signature. */
const signatureLifetimeSeconds = 300;

/** A request is signed when it is sent, but verified only when one of the endpoint's workers takes it. */
function signatureWarnings(concurrency: number, timeoutSeconds: number): string[] {
  const longestWaitSeconds = (concurrency - 1) * timeoutSeconds;
  if (longestWaitSeconds < signatureLifetimeSeconds) {
    return [];
  }
  return [
    `With --concurrency ${concurrency} and --timeout ${timeoutSeconds}, a request can wait ${longestWaitSeconds} s ` +
      `for a worker, but its signature expires after ${signatureLifetimeSeconds} s. ` +
      `If the endpoint handles fewer than ${concurrency} requests at once, lower --concurrency to that number.`,
  ];
}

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
          timeout: {
            ...timeoutRange,
            describe: `${timeoutRange.describe}; --format lambda raises the default to 900`,
            defaultDescription: String(timeoutOption.default),
          },
          backoff: { ...backoffOption, default: 15 },
          'batch-size': { ...batchSizeOption, defaultDescription: '10' },
        })
        .example('$0 push emails --url http://127.0.0.1:8000/jobs', ''),
    async ({ queue: queueNames, url, format, concurrency, timeout, backoff, batchSize }) => {
      const isLambda = format === 'lambda';
      if (batchSize !== undefined && !isLambda) {
        throw new CommandError('--batch-size requires --format lambda.');
      }
      // The runner loads Fastify for its log, which would slow down every other command.
      const { runDeliveries } = await import('./runner.ts');
      const limits = {
        // Lambda's runtime emulator cannot take concurrent calls.
        concurrency: concurrency ?? (isLambda ? 1 : 10),
        // A function goes on after a timeout, so the default is the longest that Lambda allows.
        timeoutSeconds: timeout ?? (isLambda ? 900 : timeoutOption.default),
      };
      await runDeliveries({
        queueNames,
        ...limits,
        backoff: backoffFrom(backoff),
        openTarget({ pushSecrets = [] }) {
          const endpoint = new HttpEndpoint(url, pushSecrets);
          const name = endpoint.origin;
          const warnings =
            pushSecrets.length > 0
              ? signatureWarnings(limits.concurrency, limits.timeoutSeconds)
              : [];
          if (isLambda) {
            return {
              name,
              warnings,
              batchSize: batchSize ?? 10,
              deliver: (batch) => postLambdaEvent(endpoint, batch),
            };
          }
          if (emulatorPath.test(url.pathname)) {
            return {
              name,
              warnings: [...warnings, emulatorWarning],
              deliver: (one) => postMessageToEmulator(endpoint, one),
            };
          }
          return { name, warnings, deliver: (one) => postMessage(endpoint, one) };
        },
      });
    },
  );
}
