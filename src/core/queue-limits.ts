import { TrunklineError } from './errors/error.ts';
import { show } from './number-range.ts';

export interface SetQueueLimitsRequest {
  queueName: string;
  /** How many messages all consumers may hold at once. */
  maxInFlight?: number | null | undefined;
  /** How many messages they may receive per second. It can be below one. */
  maxPerSecond?: number | null | undefined;
  /** How many messages of one message group they may hold at once, up to 100. For standard queues only. */
  maxInFlightPerGroup?: number | null | undefined;
}

/** The default of the arguments of `set_queue_limits`, which keeps a limit as it is. */
const unchanged = -(2 ** 31);

export function toLimitParameters({
  maxInFlight = unchanged,
  maxPerSecond = unchanged,
  maxInFlightPerGroup = unchanged,
}: Omit<SetQueueLimitsRequest, 'queueName'>): (number | null)[] {
  for (const [name, limit] of Object.entries({ maxInFlight, maxInFlightPerGroup })) {
    if (limit !== null && !Number.isSafeInteger(limit)) {
      throw new TrunklineError(
        'InvalidParameterValue',
        `${name} must be a whole number or null, but is ${show(limit)}.`,
      );
    }
  }
  if (maxPerSecond !== null && !Number.isFinite(maxPerSecond)) {
    throw new TrunklineError(
      'InvalidParameterValue',
      `maxPerSecond must be a number or null, but is ${show(maxPerSecond)}.`,
    );
  }
  return [maxInFlight, maxPerSecond, maxInFlightPerGroup];
}
