/** The schema cannot be brought up to date. The message says why and what to do. */
export class MigrationError extends Error {
  override readonly name = 'MigrationError';
}

/** The obstacle may go away by itself, so a starting server tries again. */
export class TransientMigrationError extends MigrationError {}
