import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compareVersions, thisRelease } from '../../src/db/release.ts';

export const releasesDirectory = join(import.meta.dirname, 'releases');

/** Oldest first. */
export const releasedVersions: string[] = readdirSync(releasesDirectory)
  .filter((name) => /^\d+\.\d+\.\d+/.test(name))
  .sort(compareVersions);

export function readRecord(version: string, file: string): string {
  return readFileSync(join(releasesDirectory, version, file), 'utf8');
}

/** Writes a record of the current version. Does nothing unless RECORD_RELEASE is set. */
export function recordIfReleasing(file: string, content: string): void {
  if (process.env['RECORD_RELEASE'] === 'true') {
    const directory = join(releasesDirectory, thisRelease.version);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, file), `${content}\n`);
  }
}
