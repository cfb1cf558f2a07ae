import {
  anything,
  callback,
  flag,
  number,
  type OptionTable,
  object,
  seconds,
  text,
} from '../../core/options/option-types.ts';
import type { OperatorLimits } from '../../sqs/limits.ts';
import type { MigrateOptions } from './migrate-options.ts';

/** The Fastify plugin takes these too. */
export const storedSettingOptions = {
  accountId: text,
  region: text,
  inFlightLimits: object<{ standard?: number; fifo?: number }>({ standard: number, fifo: number }),
  limits: object<Partial<OperatorLimits>>({
    delaySeconds: seconds,
    visibilityTimeoutSeconds: seconds,
    messageSizeBytes: number,
    retentionSeconds: seconds,
  }),
};

export const migrateOptions: OptionTable<MigrateOptions> = {
  jobs: anything,
  log: callback,
  ...storedSettingOptions,
  purgeCooldownSeconds: seconds,
  cluster: flag,
};
