import { readFile } from 'node:fs/promises';
import { cpus, totalmem } from 'node:os';
import { basename, resolve } from 'node:path';
import { peersDirectory, repository } from './paths.ts';
import type { PostgresServer } from './postgres.ts';

interface Manifest {
  version: string;
  dependencies: Record<string, string>;
}

async function readManifest(directory: string): Promise<Manifest | undefined> {
  const text = await readFile(resolve(directory, 'package.json'), 'utf8').catch(() => undefined);
  return text === undefined ? undefined : JSON.parse(text);
}

/** Names with versions, of those that are installed. */
async function describePeers(): Promise<string[]> {
  const names = Object.keys((await readManifest(peersDirectory))?.dependencies ?? {});
  const peers: string[] = [];
  for (const name of names.filter((name) => name !== 'node' && name !== 'pg')) {
    const manifest = await readManifest(resolve(peersDirectory, 'node_modules', name));
    if (manifest !== undefined) {
      peers.push(`${name} ${manifest.version}`);
    }
  }
  return peers;
}

/** What a figure is worth nothing without. */
export async function describeMachine(
  postgres: PostgresServer,
  sqlFiles: Record<string, string | undefined>,
): Promise<Record<string, string>> {
  const peers = await describePeers();
  for (const [name, file] of Object.entries(sqlFiles)) {
    if (file !== undefined) {
      peers.push(`${name} (${basename(file)})`);
    }
  }
  return {
    Date: new Date().toISOString(),
    Machine: `${process.platform} ${process.arch}, ${cpus().length} × ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GB`,
    Trunkline: (await readManifest(repository))?.version ?? 'unknown',
    Peers: peers.join(', ') || 'none installed',
    'Node.js': process.version,
    PostgreSQL: postgres.description,
    Commits: postgres.isDurable
      ? 'durable (fsync and synchronous_commit are on)'
      : 'NOT DURABLE: fsync or synchronous_commit is off',
  };
}
