import type { DatabaseError } from 'pg';
import { PolicyError } from '../access/policy/document.ts';
import { InputError } from '../config/input/input-error.ts';
import { ConfigError } from '../config/setting-values.ts';
import { TrunklineError } from '../core/errors/error.ts';
import { withoutHint } from '../core/errors/hints.ts';
import { reasonOf } from '../core/errors/refusal-reasons.ts';
import { ConnectionError } from '../postgres/connections/connect.ts';
import { MigrationError } from '../postgres/migration-error.ts';
import { DatabaseFault } from '../postgres/statements/database-fault.ts';
import { isDatabaseError } from '../postgres/statements/is-database-error.ts';
import { toClientError } from '../postgres/statements/sqlstate.ts';
import { SqsError } from '../sqs/errors.ts';

/** A command cannot do what it was asked for. The message says why and what to do. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
}

/** The program that reads the output has had enough, as `head` does. The command stops, but has not failed. */
export class ReaderGone extends Error {
  override readonly name = 'ReaderGone';
}

/** Returns what the user should read of an error. */
export function explain(thrown: unknown): string {
  // The reason in a ConnectionError would make it a failure of the network, which has no explanation.
  const error = isExplained(thrown) ? thrown : toClientError(thrown);
  if (error instanceof DatabaseFault) {
    // Whoever runs the command looks after the database, and needs more than a client.
    return `${error.logMessage}\nPostgreSQL says: ${error.cause.message}`;
  }
  if (isExplained(error)) {
    const message = withoutHint(error.message);
    return [message, ...hintsOf(thrown).filter((hint) => !message.includes(hint))].join('\n');
  }
  return `The command failed because of an unexpected error: ${error instanceof Error ? error.stack : error}`;
}

/** Returns the hint that Trunkline's functions gave with an error. */
function hintsOf(error: unknown): string[] {
  const raised = error instanceof TrunklineError ? error.cause : error;
  return isDatabaseError(raised) && raised.hint !== undefined
    ? [forCommands(raised.hint, raised)]
    : [];
}

/** The database's hints are written for users of SQL. */
function forCommands(hint: string, raised: DatabaseError): string {
  switch (reasonOf(raised)) {
    case 'limit_out_of_range':
      return hint.replace(/\bNull\b/, '"off"');
    case 'delay_beyond_retention':
      return `${hint} To raise it, run \`trunkline apply\` with a queues file.`;
    case 'delay_beyond_any_retention':
      return `${hint} Run \`trunkline schedules create\` with --send-at.`;
    case 'partial_match':
      return hint.replace("the filter's member match", '--match');
    default:
      return hint;
  }
}

function isExplained(error: unknown): error is Error {
  return (
    error instanceof CommandError ||
    error instanceof ConfigError ||
    error instanceof ConnectionError ||
    error instanceof PolicyError ||
    error instanceof InputError ||
    error instanceof MigrationError ||
    error instanceof SqsError ||
    error instanceof TrunklineError
  );
}
