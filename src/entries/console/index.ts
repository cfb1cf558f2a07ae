/** The console inside an application: `import { createConsole } from 'trunkline/console'`. */

import { readConfig } from '../../config/config.ts';
import { connectionStringProblem } from '../../config/connection-string.ts';
import { checkOptions } from '../../core/options/check-options.ts';
import { callback, type OptionTable, text } from '../../core/options/option-types.ts';
import { createHandler } from './handler.ts';
import type { ConsoleHandler, ConsoleOptions } from './types.ts';

export type { ConsoleHandler, ConsoleOptions, ConsoleUser } from './types.ts';

/** The path goes into the page and into routes as it is, so it must have no character that is special in either. */
const plainPath = /^(?=\/)(\/[\w~-][\w.~-]*)*\/?$/;

const consoleOptions: OptionTable<ConsoleOptions<unknown>> = {
  databaseUrl: text,
  path: text,
  origin: text,
  authorize: callback,
};

/**
 * Returns a route handler for Express, Fastify, Hono, Next.js or `node:http`. It connects on the first request, never
 * migrates, and runs nothing in the background.
 *
 * @throws {TypeError} for a missing or invalid option
 */
// biome-ignore lint/suspicious/noExplicitAny: each framework has its own type of request.
export function createConsole<Request = any>(
  options: ConsoleOptions<Request>,
): ConsoleHandler<Request> {
  const { databaseUrl, path, authorize } = { ...options };
  if (typeof authorize !== 'function') {
    throw new TypeError(
      'createConsole needs authorize, a function that returns { name, mayChange } for a user who may see the console, and nothing for anyone else.',
    );
  }
  if (typeof path !== 'string' || !plainPath.test(path)) {
    throw new TypeError(
      `createConsole needs path, the console's full path in the application, without parameters or wildcards, such as /admin/jobs. Found ${JSON.stringify(path)}.`,
    );
  }
  const problem =
    typeof databaseUrl === 'string' ? connectionStringProblem(databaseUrl) : 'it is not a string';
  if (problem !== undefined) {
    throw new TypeError(
      `createConsole needs databaseUrl, a PostgreSQL connection string: ${problem}.`,
    );
  }
  const origin = options.origin === undefined ? undefined : parseOrigin(options.origin);
  checkOptions('createConsole', options, consoleOptions);
  // The environment is not read, because PORT and LOG_LEVEL belong to the application.
  const config = readConfig({ DATABASE_URL: databaseUrl });
  return createHandler(config, { databaseUrl, path, origin, authorize });
}

/** Returns the origin as a browser writes it. The error omits the value, which might contain a password. */
function parseOrigin(given: unknown): string {
  const url = typeof given === 'string' && URL.canParse(given) ? new URL(given) : undefined;
  if (url === undefined || !/^https?:\/\/[^/@*]+\/$/.test(url.href)) {
    throw new TypeError(
      'createConsole needs origin to be a scheme, a host and an optional port, without a path or wildcards, such as http://intranet.example.com:8080.',
    );
  }
  return url.origin;
}
