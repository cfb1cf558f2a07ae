import { statSync } from 'node:fs';
import { readAsciiFile } from './text.ts';

const settings = [
  'DATABASE_URL',
  'DATABASE_URL_FILE',
  'TRUNKLINE_DATABASES',
  'TRUNKLINE_DATABASES_FILE',
];
const assignment = new RegExp(
  `^[ \\t]*(?:export +)?(${settings.join('|')}) *= *["']?[^\\s"'#]`,
  'm',
);

/** Returns a notice if a database is configured only in `.env`, which Trunkline does not load. */
export function ignoredDotenvNotice(
  environment: NodeJS.ProcessEnv,
  path = '.env',
): string | undefined {
  if (settings.some((name) => environment[name])) {
    return undefined;
  }
  try {
    // Password managers provide it as a named pipe, which could block.
    const text = statSync(path).isFile() ? readAsciiFile(path) : '';
    const name = assignment.exec(text)?.[1];
    return (
      name &&
      `${path} sets ${name}, but Trunkline does not read that file and uses the embedded PostgreSQL. To use your database, export ${name}.`
    );
  } catch {
    return undefined;
  }
}
