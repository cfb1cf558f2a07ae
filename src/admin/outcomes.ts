/** How a queue's outcomes are judged. The console's pages share this file, so it imports nothing. */

export interface Outcomes {
  sent: number;
  deleted: number;
  failed: number;
  deadLettered: number;
  expired: number;
  discarded: number;
}

/**
 * Returns the share of failures among failures and deletes, or null without either. The failure of a last attempt also
 * dead-letters its message, so the two are not added.
 */
export function failureRate({ deleted, failed, deadLettered, expired }: Outcomes): number | null {
  const failures = Math.max(failed, deadLettered + expired);
  return failures + deleted === 0 ? null : failures / (failures + deleted);
}

export function isMostlyFailing(outcomes: Outcomes): boolean {
  return (failureRate(outcomes) ?? 0) > 0.5;
}

export function describeOutcomes({ deleted, failed, deadLettered, expired }: Outcomes): string {
  const failures = [
    failed > 0 && `${failed} failed ${failed === 1 ? 'attempt' : 'attempts'}`,
    deadLettered > 0 && `${deadLettered} dead-lettered`,
    expired > 0 && `${expired} expired`,
  ].filter(Boolean);
  return `${failures.join(', ')} and ${deleted} deleted in the last hour`;
}
