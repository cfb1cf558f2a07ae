import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { compareVersions } from 'compare-versions';
import { MigrationError } from '../../postgres/migration-error.ts';
import { checksumOf } from '../installed/schema-stamp.ts';
import type { Release } from '../release.ts';
import type { SchemaFile, SchemaFiles } from '../sql/schema-files.ts';

/** The record of which release last changed each file. It lets `trunkline sql --from` leave the others out. */

/** For each version, the checksums in the stamps of its builds, and the fingerprints of the files unchanged since. */
export type ReleasedFiles = Record<string, { checksums: string[]; files: Record<string, string> }>;

export function releasedFilesPath({ migrationsDirectory }: Release): string {
  return join(migrationsDirectory, 'releases', 'files.json');
}

export async function readReleasedFiles(release: Release): Promise<ReleasedFiles> {
  return JSON.parse(await readFile(releasedFilesPath(release), 'utf8'));
}

/**
 * Files that share a function's name are installed together, so a fingerprint covers all of them. A released migration
 * never changes, and needs only its name.
 */
function fingerprintsOf({ migrations, definitions }: SchemaFiles): Map<string, string> {
  const fingerprintOf = (file: SchemaFile): string => {
    const related = new Set([file]);
    // The loop also visits the files that it adds.
    for (const { makes } of related) {
      for (const other of definitions) {
        if (other.makes.some((name) => makes.includes(name))) {
          related.add(other);
        }
      }
    }
    return checksumOf([...related]);
  };
  return new Map([
    ...migrations.map((name) => [name, ''] as const),
    ...definitions.map((file) => [file.name, fingerprintOf(file)] as const),
  ]);
}

/** Returns the record with these files as those of the latest version. */
export function withRelease(
  record: ReleasedFiles,
  version: string,
  schemaFiles: SchemaFiles,
): ReleasedFiles {
  const remaining = fingerprintsOf(schemaFiles);
  const result: ReleasedFiles = {};
  for (const [earlier, { checksums, files }] of Object.entries(record)) {
    if (earlier !== version) {
      const kept = Object.entries(files).filter(([name, value]) => remaining.get(name) === value);
      result[earlier] = { checksums, files: Object.fromEntries(kept) };
      for (const [name] of kept) {
        remaining.delete(name);
      }
    }
  }
  const checksums = [checksumOf([...schemaFiles.definitions, ...schemaFiles.afterwards])];
  return { ...result, [version]: { checksums, files: Object.fromEntries(remaining) } };
}

export interface StartingPoint {
  /** The migrations and files that the version already has. */
  unchanged: Set<string>;
  /** The checksums in the stamps of that version and all later ones. */
  checksums: string[];
}

/** @throws {MigrationError} if the version is neither this release nor an earlier one */
export async function findStartingPoint(
  from: string,
  release: Release,
  schemaFiles: SchemaFiles,
): Promise<StartingPoint> {
  const record = withRelease(await readReleasedFiles(release), release.version, schemaFiles);
  if (!Object.hasOwn(record, from)) {
    throw new MigrationError(
      `Trunkline ${release.version} knows no release "${from}". Choose one of ${Object.keys(record).join(', ')}, or omit --from for the full script.`,
    );
  }
  const releases = Object.entries(record);
  return {
    unchanged: new Set(
      releases
        .filter(([version]) => compareVersions(version, from) <= 0)
        .flatMap(([, { files }]) => Object.keys(files)),
    ),
    checksums: releases
      .filter(([version]) => compareVersions(version, from) >= 0)
      .flatMap(([, { checksums }]) => checksums),
  };
}
