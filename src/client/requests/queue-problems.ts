/** A row of the view `queue_problems`. */
export interface QueueProblem {
  accountId: string;
  queueName: string;
  /** The cause, such as `failing`, `unattended`, `behind` or `dead_letters`. */
  problem: string;
  severity: 'notice' | 'problem';
  /** About when it began, if that is known. */
  since: Date | undefined;
  /** A sentence for people, whose wording can change. */
  detail: string;
}

export type QueueProblemRow = Omit<QueueProblem, 'since'> & { since: string | null };

export function toQueueProblem(row: QueueProblemRow): QueueProblem {
  return { ...row, since: row.since === null ? undefined : new Date(row.since) };
}
