import { isIPv6 } from 'node:net';
import { DatabaseError, type Pool } from 'pg';
import { parseConnectionString } from '../../config/connection-string.ts';

/** Returns host and database only, since the user part and the parameters may hold a password. */
export function describePlace(connectionString: string): string {
  const {
    hostaddr,
    host = hostaddr ?? process.env.PGHOST ?? '',
    port = '',
    dbname,
  } = parseConnectionString(connectionString);
  const ports = port.split(',');
  const addresses = host.split(',').map((name, index) => {
    const shown = isIPv6(name) ? `[${name}]` : name || 'localhost';
    return [shown, ports[index] ?? ports[0]].filter(Boolean).join(':');
  });
  // An unescaped slash in a password pushes the rest of the password into the database name.
  return dbname === undefined || dbname.includes('@')
    ? addresses.join()
    : `${addresses.join()}/${dbname}`;
}

/** The error of a statement, with the database that it comes from. A server may have several. */
export interface PlacedError extends DatabaseError {
  place?: string;
}

/** Adds the place of its database to an error of a statement. */
export function withPlace(error: unknown, { options: { connectionString } }: Pool): unknown {
  return error instanceof DatabaseError && connectionString !== undefined
    ? Object.assign(error, { place: describePlace(connectionString) })
    : error;
}
