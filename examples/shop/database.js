import { readFileSync } from 'node:fs';
import pg from 'pg';

let url = process.env.DATABASE_URL;

/** Returns the current connection string. Unlike a variable, a file can change when the password does. */
export function databaseUrl() {
  const path = process.env.DATABASE_URL_FILE;
  try {
    url = (path && readFileSync(path, 'utf8').trim()) || url;
  } catch (error) {
    // While the file is being replaced, the last string is the best there is.
    if (!url) {
      throw error;
    }
  }
  return url;
}

export function openPool() {
  class Client extends pg.Client {
    constructor(options) {
      super({ ...options, connectionString: databaseUrl() });
    }
  }
  return new pg.Pool({ Client, connectionTimeoutMillis: 10_000 });
}
