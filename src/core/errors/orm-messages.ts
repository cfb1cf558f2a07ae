import { stripVTControlCharacters } from 'node:util';

/** Prisma begins with the call, and may go on with its file, its source lines and its arguments. */
const prismaPreamble = /^\s*Invalid `(.*)` invocation(?::| in\n.*)\n(?:(?:[ →{}+?)~].*)?\n)*/;
const statementStart =
  /^\s*(?:select\s|with\s|(?:insert|merge)\s+into\s|delete\s+from\s|update\s[^-]+\sset\s)/i;
/** Knex joins the statement and the message with " - ". A message has its own only in quotes or after a colon. */
const knexStatement = /^(?:'[^']*'|"[^"]*"|[^'":]|:(?! ))* - /;

/** Drizzle's error has only the statement and its parameters. The database's error is its cause. */
export function isDrizzleWrapper(message: string): boolean {
  return message.startsWith('Failed query: ') && message.includes('\nparams: ');
}

/**
 * Returns an error's message without what an ORM has put in front of the database's. That would give different errors
 * the same first line, which is their reason, and may contain personal data.
 */
export function plainMessageOf(error: {
  message: string;
  severity?: unknown;
  original?: unknown;
}): string {
  const message = stripVTControlCharacters(error.message);
  const [preamble, call] = prismaPreamble.exec(message) ?? [];
  if (preamble !== undefined) {
    return `${message.slice(preamble.length)}\nIn ${call}`;
  }
  // Sequelize says this of every duplicate key.
  if (message === 'Validation error') {
    return Object(error.original).message || message;
  }
  if (error.severity !== undefined && statementStart.test(message)) {
    // MikroORM appends the detail, which quotes the row.
    return message.replace(/\n - (?:detail|hint): .*/s, '').replace(knexStatement, '');
  }
  return withoutParameters(message).trimStart();
}

/** An application's own error may quote Drizzle's. */
export function withoutParameters(text: string): string {
  const start = text.indexOf('Failed query: ');
  const end = start < 0 ? -1 : text.indexOf('\nparams: ', start);
  return end < 0 ? text : text.slice(0, end);
}
