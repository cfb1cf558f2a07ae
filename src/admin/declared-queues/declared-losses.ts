import { isUnavailable } from '../../engine/routing/database-set.ts';
import { lossesOfArchiveRetention, lossesOfRetention } from '../losses.ts';
import { isRaisedByPause, sqsDefaultSeconds } from '../pause-retention.ts';
import type { DeclaredQueue } from './queues-file.ts';
import type { PlanContext } from './steps.ts';

/** Says which messages the declared retentions would delete at once. */
export async function findDeclaredLosses(
  declared: readonly DeclaredQueue[],
  { databases, accountId }: PlanContext,
): Promise<string[]> {
  const losses: string[] = [];
  for (const { name, attributes, archiveRetentionSeconds } of declared) {
    const seconds = toSeconds(attributes['MessageRetentionPeriod']);
    const archiveSeconds = toSeconds(archiveRetentionSeconds);
    // The queues of a database that is down are not changed.
    const queue =
      (seconds ?? archiveSeconds) !== undefined &&
      (await databases
        .findQueue({ accountId, name })
        .catch((error: unknown) => (isUnavailable(error) ? undefined : Promise.reject(error))));
    if (queue) {
      const isKept = seconds === sqsDefaultSeconds && (await isRaisedByPause(queue));
      const own = [
        ...(seconds && !isKept ? (await lossesOfRetention(queue, seconds)).now : []),
        ...(archiveSeconds === undefined
          ? []
          : await lossesOfArchiveRetention(databases, queue, archiveSeconds)),
      ];
      losses.push(...own.map((loss) => `${name}: ${loss}`));
    }
  }
  return losses;
}

/** Ignores an invalid value, which the database will refuse with its reason. */
function toSeconds(value: unknown): number | undefined {
  const seconds = Math.ceil(Number(String(value)));
  return seconds >= 0 && seconds < 2 ** 31 ? seconds : undefined;
}
