import type { Connection, Instant } from './sessions.ts';

export const stricterLevels = ['repeatable read', 'serializable'] as const;

export type IsolationLevel = 'read committed' | (typeof stricterLevels)[number];

export async function setDefaultLevel(session: Connection, level: IsolationLevel): Promise<void> {
  await session.query(`set default_transaction_isolation = '${level}'`);
}

/** Does what receives have left to maintenance, and nothing else. */
export async function finishPendingReceives(connection: Connection, now?: Instant): Promise<void> {
  for (let hadOne = true; hadOne;) {
    const { rows } = await connection.query('select trunkline._finish_receive($1) as had_one', [
      now,
    ]);
    hadOne = rows[0].had_one;
  }
}
