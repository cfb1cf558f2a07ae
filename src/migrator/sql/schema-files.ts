import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';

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

/** A file that an earlier migration installed, and the names of the functions and views that it made. */
export interface InstalledFile {
  name: string;
  checksum: string;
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

/** Reading hundreds of small files asynchronously takes several times as much CPU time. */
export function readScript(migrationsDirectory: string, name: string): Script {
  return { name, text: readFileSync(join(migrationsDirectory, `${name}.sql`), 'utf8') };
}

async function readFolder(migrationsDirectory: string, folder: string): Promise<SchemaFile[]> {
  const names = await readNames(join(migrationsDirectory, folder));
  return names.map((name) => {
    const script = readScript(migrationsDirectory, `${folder}/${name}`);
    const made = script.text.matchAll(
      /^create or replace (?:function|procedure|view) trunkline\.(\w+)/gm,
    );
    return {
      ...script,
      checksum: createHash('sha256').update(script.text).digest('hex'),
      makes: [...new Set([...made].map(([, object = '']) => object))],
    };
  });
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

/** Returns JSON with the columns of `installed_files`, one file per line. */
export function listFiles(files: readonly InstalledFile[]): string {
  const lines = files.map(({ name, checksum, makes }) => JSON.stringify({ name, checksum, makes }));
  return `[\n${lines.join(',\n')}\n]`;
}
