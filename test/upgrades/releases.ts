import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compareVersions } from 'compare-versions';
import { expect } from 'vitest';
import { thisRelease } from '../../src/postgres/migrate/release.ts';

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

/** Expects every fact that a release recorded in this file to still hold. New facts are fine. */
export function expectReleasedFacts(file: string, facts: Iterable<string>): void {
  const current = new Set(facts);
  // A field that was null when it was recorded may have any type.
  const paths = new Set([...current].map((fact) => fact.split(': ')[0]));
  recordIfReleasing(file, [...current].sort().join('\n'));
  for (const version of releasedVersions) {
    const released = readRecord(version, file).trim().split('\n');
    expect(
      released.filter((fact) => !current.has(fact) && !paths.has(fact)),
      `lost since ${version}`,
    ).toEqual([]);
  }
}

/** Flattens JSON into facts such as `prefix.items[].name: string`. */
export function flatten(
  path: string,
  value: unknown,
  describe: (leaf: unknown) => string = (leaf) => typeof leaf,
): string[] {
  if (value === null) {
    return [path];
  }
  if (typeof value !== 'object') {
    return [`${path}: ${describe(value)}`];
  }
  return Object.entries(value).flatMap(([key, member]) =>
    flatten(Array.isArray(value) ? `${path}[]` : `${path}.${key}`, member, describe),
  );
}
