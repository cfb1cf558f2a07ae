import type { Connection } from './sessions.ts';

export async function setPaused(
  connection: Connection,
  queueId: string,
  isPaused: boolean,
): Promise<void> {
  const call = isPaused ? `_pause_queue($1, 'test')` : '_resume_queue($1)';
  await connection.query(`select trunkline.${call}`, [queueId]);
}

/** Redrives, discards or cancels at a given time. Returns the outcomes in the order of the queue. */
export async function repair(
  connection: Connection,
  action: 'redrive' | 'discard' | 'cancel',
  queueId: string,
  messageIds: readonly string[],
  { now, isAutocommit }: { now: Date; isAutocommit: boolean },
): Promise<string[]> {
  const { rows } = await connection.query<{ outcome: string }>(
    `select outcome
    from trunkline._${action === 'redrive' ? 'redrive' : 'discard'}_selection(
      trunkline._require_queue($1), trunkline._locate_messages($1, $2),
      ${action === 'redrive' ? `null, '{}',` : ''} $3, $4 ${action === 'cancel' ? ', true' : ''}
    )
    order by id`,
    [queueId, messageIds, isAutocommit, now],
  );
  return rows.map(({ outcome }) => outcome);
}

export async function failMessage(
  connection: Connection,
  queueId: string,
  receiptHandle: string,
  delaySeconds: number | null,
  now: Date,
): Promise<string> {
  const { rows } = await connection.query(
    `select trunkline._fail_message(trunkline._require_queue($1), $2, 'Failed', $3, $4) as outcome`,
    [queueId, receiptHandle, delaySeconds, now],
  );
  return rows[0].outcome;
}

export async function releaseMessages(
  connection: Connection,
  queueId: string,
  receiptHandles: readonly string[],
  delaySeconds: number,
  now: Date,
): Promise<number> {
  const { rows } = await connection.query(
    'select trunkline._release_messages(trunkline._require_queue($1), $2, $3, $4) as count',
    [queueId, receiptHandles, delaySeconds, now],
  );
  return rows[0].count;
}

/** Returns the outcomes in the order of the queue. */
export async function expedite(
  connection: Connection,
  queueId: string,
  messageIds: readonly string[],
  now: Date,
): Promise<string[]> {
  const { rows } = await connection.query<{ outcome: string }>(
    `select outcome
    from trunkline._expedite_selection(trunkline._require_queue($1), trunkline._locate_messages($1, $2), $3)
    order by id`,
    [queueId, messageIds, now],
  );
  return rows.map(({ outcome }) => outcome);
}

/** Selects the items whose bit is set in a repeating mask of eight bits. */
export function pick<Item>(items: readonly Item[], mask: number): Item[] {
  return items.filter((_, index) => (mask >> (index % 8)) & 1);
}

/** Null seconds mean until it is resumed. Returns when the group's last pause ends. */
export async function pauseGroup(
  connection: Connection,
  queueId: string,
  group: string,
  seconds: number | null,
  now?: Date,
): Promise<Date | null> {
  const { rows } = await connection.query(
    `select trunkline._pause_group($1, $2, $3, 'test', $4) as ends_at`,
    [queueId, group, seconds, now],
  );
  return rows[0].ends_at;
}

export async function resumeGroup(
  connection: Connection,
  queueId: string,
  group: string,
  now?: Date,
): Promise<boolean> {
  const { rows } = await connection.query(
    'select trunkline._resume_group($1, $2, $3) as was_paused',
    [queueId, group, now],
  );
  return rows[0].was_paused;
}
