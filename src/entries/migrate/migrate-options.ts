import type { Jobs } from '../../client/jobs/types.ts';
import type { OperatorLimits } from '../../sqs/limits.ts';

/** The settings are stored for every user of the database. An omitted one keeps its stored value. */
export interface MigrateOptions {
  /** Higher limits than those of AWS. */
  limits?: Partial<OperatorLimits> | undefined;
  /** How many messages of a queue may be in flight, by queue type. */
  inFlightLimits?: { standard?: number; fifo?: number } | undefined;
  /** The time that must pass between two purges of a queue, 0 to 60. */
  purgeCooldownSeconds?: number | undefined;
  accountId?: string | undefined;
  region?: string | undefined;
  /** On Citus, spreads queues over the workers from now on. Later migrations need not repeat it. */
  cluster?: boolean | undefined;
  /** Their queues and schedules are created or updated after the schema. */
  jobs?: Jobs | undefined;
  /** Gets notices and warnings. Without it, warnings and the notices about jobs are printed. */
  log?: ((message: string) => void) | undefined;
}
