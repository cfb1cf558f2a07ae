import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { InstalledFile } from './installed-schema.ts';

/** What the files of a release make in the database. */
export interface SchemaFiles {
  /** Names of the numbered migrations, in order. */
  migrations: string[];
  /** The files of functions and views. Views come last, since they need functions. */
  definitions: SchemaFile[];
  /** The files that run after all others, such as the one that grants privileges. */
  afterwards: SchemaFile[];
}

export interface Script {
  /** The path below the directory of migrations, without `.sql`. */
  name: string;
  text: string;
}

export interface SchemaFile extends Script {
  checksum: string;
  /** Names of the functions and views that it makes. */
  makes: string[];
}

async function readNames(directory: string): Promise<string[]> {
  const files = await readdir(directory, { recursive: true });
  return files
    .filter((file) => file.endsWith('.sql'))
    .map((file) => file.replaceAll('\\', '/').replace(/\.sql$/, ''))
    .sort();
}

export async function readMigrationNames(migrationsDirectory: string): Promise<string[]> {
  return (await readNames(migrationsDirectory)).filter((name) => !name.includes('/'));
}

export async function readScript(migrationsDirectory: string, name: string): Promise<Script> {
  return { name, text: await readFile(join(migrationsDirectory, `${name}.sql`), 'utf8') };
}

async function readFolder(migrationsDirectory: string, folder: string): Promise<SchemaFile[]> {
  const names = await readNames(join(migrationsDirectory, folder));
  return await Promise.all(
    names.map(async (name) => {
      const text = await readFile(join(migrationsDirectory, folder, `${name}.sql`), 'utf8');
      const made = text.matchAll(
        /^create or replace (?:function|procedure|view) trunkline\.(\w+)/gm,
      );
      return {
        name: `${folder}/${name}`,
        text,
        checksum: createHash('sha256').update(text).digest('hex'),
        makes: [...new Set([...made].map(([, object = '']) => object))],
      };
    }),
  );
}

export async function readSchemaFiles(migrationsDirectory: string): Promise<SchemaFiles> {
  const [functions = [], views = [], afterwards = []] = await Promise.all(
    ['functions', 'views', 'installing'].map((folder) => readFolder(migrationsDirectory, folder)),
  );
  return {
    migrations: await readMigrationNames(migrationsDirectory),
    definitions: [...functions, ...views],
    afterwards,
  };
}

/** Before 0.8.0, this file altered the functions that it listed. A function loses those settings when it is replaced. */
const plannerSettings = 'installing/planner_settings';

/**
 * Returns the files that differ from what is installed, and others that make functions of the same names, also those of
 * a file that is gone. Then all overloads of a function are made again, and any other is left over.
 */
export function findChangedFiles(
  files: readonly SchemaFile[],
  installed: readonly InstalledFile[],
): SchemaFile[] {
  const checksums = new Map(installed.map(({ name, checksum }) => [name, checksum]));
  const changed = files.filter(({ name, checksum }) => checksums.get(name) !== checksum);
  if (checksums.has(plannerSettings)) {
    return [...files];
  }
  const gone = installed.filter(({ name }) => !files.some((file) => file.name === name));
  // A file that is added may bring further names, whose other overloads would be dropped unless they are added too.
  for (let due = changed; ; ) {
    const made = new Set([...due, ...gone].flatMap(({ makes }) => makes));
    const related = files.filter(
      (file) => due.includes(file) || file.makes.some((name) => made.has(name)),
    );
    if (related.length === due.length) {
      return related;
    }
    due = related;
  }
}

/** Returns the names of functions and views that installed files made and no file makes any more. */
export function findRemovedNames(
  files: readonly SchemaFile[],
  installed: readonly InstalledFile[],
): string[] {
  const made = new Set(files.flatMap(({ makes }) => makes));
  return installed.flatMap(({ makes }) => makes).filter((name) => !made.has(name));
}
