import { randomInt } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type DataDirectory, databaseName } from './cluster.ts';
import { writePrivateFile } from './private-file.ts';

/**
 * Ports below those that systems give to outgoing connections (Linux from 32768, macOS from 49152), which are taken and
 * freed all the time.
 */
const minPort = 15_432;
const maxPort = 32_000;

export interface Connection {
  password: string;
  /** On 127.0.0.1. */
  port: number;
}

export function connectionString({ password, port }: Connection, database = databaseName): string {
  // sslmode, because with PGSSLMODE in the environment pg might ask for a certificate, which this server does not have.
  return `postgresql://${databaseName}:${password}@127.0.0.1:${port}/${database}?sslmode=disable`;
}

const fileName = 'connection-url';

export function connectionFile(directory: string): string {
  return join(directory, fileName);
}

/**
 * Returns where the embedded PostgreSQL listens while it runs, or undefined if there never was one.
 *
 * @param directory as in TRUNKLINE_DATA_DIR
 */
export async function readConnectionString(directory: string): Promise<string | undefined> {
  const content = await readFile(connectionFile(directory), 'utf8').catch(() => undefined);
  return content?.trim();
}

/** Returns the connection of the last startup. Storage format 1 wrote port 0 until the database had started once. */
export async function readConnection(directory: string): Promise<Connection | undefined> {
  const content = (await readConnectionString(directory)) ?? '';
  const [, password, port] = /:(\w+)@127\.0\.0\.1:([1-9]\d*)\//.exec(content) ?? [];
  return password === undefined ? undefined : { password, port: Number(port) };
}

export function anyPort(): number {
  return randomInt(minPort, maxPort);
}

export async function writeConnectionFile(
  dataDirectory: DataDirectory,
  connection: Connection,
): Promise<void> {
  const content = `${connectionString(connection)}\n`;
  const { account, connectionPath } = dataDirectory;
  // Every start writes it again, and a sync would flush what else has been written.
  await writePrivateFile(connectionFile(connectionPath), content, { account, mustSync: false });
}
