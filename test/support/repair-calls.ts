import type { Connection } from './sessions.ts';

export async function setPaused(
  connection: Connection,
  queueId: string,
  isPaused: boolean,
): Promise<void> {
  const call = isPaused ? `_pause_queue($1, 'test')` : '_resume_queue($1)';
  await connection.query(`select trunkline.${call}`, [queueId]);
}

/** Redrives or discards at a given time. Returns the outcomes in the order of the queue. */
export async function repair(
  connection: Connection,
  action: 'redrive' | 'discard',
  queueId: string,
  messageIds: readonly string[],
  { now, isAutocommit }: { now: Date; isAutocommit: boolean },
): Promise<string[]> {
  const { rows } = await connection.query<{ outcome: string }>(
    `select outcome
    from trunkline._${action}_selection(
      trunkline._require_queue($1), trunkline._locate_messages($1, $2),
      ${action === 'redrive' ? `null, '{}',` : ''} $3, $4
    )
    order by id`,
    [queueId, messageIds, isAutocommit, now],
  );
  return rows.map(({ outcome }) => outcome);
}

/** Selects the items whose bit is set in a repeating mask of eight bits. */
export function pick<Item>(items: readonly Item[], mask: number): Item[] {
  return items.filter((_, index) => (mask >> (index % 8)) & 1);
}
