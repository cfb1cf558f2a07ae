import type { Client } from 'pg';
// @ts-expect-error: the package has no types.
import pgpass from 'pgpass';

/** Looks up a client's password in `PGPASSFILE` or `~/.pgpass`. pg has deprecated its own lookup, and warns of it. */
export function readPasswordFile({
  host,
  port,
  database,
  user,
}: Client): Promise<string | undefined> {
  return new Promise((resolve) => pgpass({ host, port, database, user }, resolve));
}
