/** The embedded PostgreSQL cannot start, or has ended. The message says what happened and what to do. */
export class EmbeddedPostgresError extends Error {
  override readonly name = 'EmbeddedPostgresError';
}

/** Explains an error of the file system, whose message has the reason and the path. Returns others as they are. */
export function explainError(error: unknown): unknown {
  if (!(error instanceof Error && 'path' in error)) {
    return error;
  }
  return new EmbeddedPostgresError(
    `The embedded PostgreSQL cannot use its data directory: ${error.message}. Correct that, choose another directory with TRUNKLINE_DATA_DIR, or set DATABASE_URL to use your own PostgreSQL.`,
    { cause: error },
  );
}
