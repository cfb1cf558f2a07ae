import type { Argv } from 'yargs';
import type { QueueLimits } from '../../postgres/stores/queue-store.ts';
import { invalidValue, queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { report } from '../terminal/output.ts';

export function limitsCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'limits <queue>',
    "Show or set a queue's limits; an omitted one stays as it is",
    (options) =>
      options.positional('queue', queueName).options({
        'max-in-flight': {
          type: 'string',
          requiresArg: true,
          describe: 'Messages that consumers may hold at once, or "off"',
          coerce: toLimit('--max-in-flight', /^\d{1,15}$/, 'a whole number'),
        },
        'max-per-second': {
          type: 'string',
          requiresArg: true,
          describe: 'Messages that consumers may receive per second, such as 5 or 0.5, or "off"',
          coerce: toLimit('--max-per-second', /^\d{0,15}\.?\d{1,20}$/, 'a number'),
        },
        'max-in-flight-per-group': {
          type: 'string',
          requiresArg: true,
          describe: 'Messages of one message group that consumers may hold at once, or "off"',
          coerce: toLimit('--max-in-flight-per-group', /^\d{1,15}$/, 'a whole number'),
        },
      }),
    ({ queue, maxInFlight, maxPerSecond, maxInFlightPerGroup, json }) =>
      withDatabases({ queue }, async ({ findQueue, actor }) => {
        const found = await findQueue(queue);
        const { id, home } = found;
        if (maxInFlight || maxPerSecond || maxInFlightPerGroup) {
          await home.store.setLimits(
            found,
            {
              maxInFlight: maxInFlight?.limit,
              maxPerSecond: maxPerSecond?.limit,
              maxInFlightPerGroup: maxInFlightPerGroup?.limit,
            },
            actor,
          );
        }
        const limits = await home.store.readLimits(id);
        report(json, { queueName: queue, ...limits }, describeLimits(limits));
      }),
  );
}

/** The result is wrapped, so that "off" differs from an omitted option. */
function toLimit(option: string, form: RegExp, expected: string) {
  return (value: string): { limit: number | null } => {
    if (value !== 'off' && !form.test(value)) {
      throw invalidValue(`${option} must be "off" or ${expected} above zero.`, value);
    }
    return { limit: value === 'off' ? null : Number(value) };
  };
}

function describeLimits({ maxInFlight, maxPerSecond, maxInFlightPerGroup }: QueueLimits): string {
  const rate = maxPerSecond === null ? 'no limit' : Number(maxPerSecond.toPrecision(7));
  return [
    `In flight:  ${maxInFlight ?? 'no limit'}`,
    `Per second: ${rate}`,
    `Per group:  ${maxInFlightPerGroup === null ? 'no limit' : `${maxInFlightPerGroup} in flight`}`,
  ].join('\n');
}
