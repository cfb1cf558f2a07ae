import { checkOptions } from '../core/options/check-options.ts';
import { anything } from '../core/options/option-types.ts';

/** The schema cannot be brought up to date. The message says why and what to do. */
export class MigrationError extends Error {
  override readonly name = 'MigrationError';

  constructor(message?: string, options?: ErrorOptions) {
    super(message, options);
    checkOptions('MigrationError', options, { cause: anything });
  }
}

/** The obstacle may go away by itself, so a starting server tries again. */
export class TransientMigrationError extends MigrationError {}
