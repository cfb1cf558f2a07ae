import type { Calls } from './calls.ts';
import type { Reporter } from './monitoring/reporter.ts';
import type { ConsumerSettings } from './options.ts';
import type { MinimalSource } from './source.ts';

/** What the parts of a session need to call its source. */
export interface Scope {
  source: MinimalSource;
  settings: ConsumerSettings;
  reporter: Reporter;
  calls: Calls;
}
