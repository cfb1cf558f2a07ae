import type { Calls } from './calls.ts';
import type { Reporter } from './monitoring/reporter.ts';
import type { ConsumerSettings } from './options.ts';
import type { MessageSource, TransactionPermits } from './source.ts';

/** What all parts of a session share. */
export interface Scope {
  source: MessageSource & { transactions?: TransactionPermits };
  settings: ConsumerSettings;
  reporter: Reporter;
  calls: Calls;
  stopping: AbortSignal;
  /** Makes the session look at its parts again, in the next turn of the event loop. */
  schedule(): void;
  /** Makes a stop wait for this work, which must not reject. */
  track(work: Promise<unknown>): Promise<void>;
}
