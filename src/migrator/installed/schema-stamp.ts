import { createHash } from 'node:crypto';
import { type ClientBase, escapeLiteral } from 'pg';

/**
 * The stamp says what was installed in this very database. It is a comment, so it travels with the DDL, whereas the
 * rows of the bookkeeping can arrive by logical replication without it. Later releases must keep its format.
 */
export interface Stamp {
  version: string;
  checksum: string;
}

export const firstStampedVersion = '0.4.0';

export function checksumOf(files: readonly { name: string; checksum: string }[]): string {
  const lines = files.map(({ name, checksum }) => `${name} ${checksum}`).sort();
  return createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16);
}

/** `checksumOf` the rows of `installed_files`. */
export const installedChecksum = `(
      select left(encode(sha256(convert_to(string_agg(line, chr(10) order by line collate "C"), 'UTF8')), 'hex'), 16)
      from (select name || ' ' || checksum from trunkline.installed_files) as file (line)
    )`;

/**
 * Selects the stamp's text. It reads the catalog's tables, because functions such as `to_regclass` can see changes that
 * the statement's snapshot does not.
 */
export const stampQuery = `select description
  from pg_catalog.pg_description
  join pg_catalog.pg_class as relation on relation.oid = objoid and relation.tableoid = classoid
  join pg_catalog.pg_namespace as schema on schema.oid = relnamespace
  where nspname = 'trunkline' and relname = 'installed_files' and objsubid = 0`;

export const stampPattern = '^Installed by Trunkline ([^ ]+), checksum ([0-9a-z]+)[.]$';

export function parseStamp(text: string | null | undefined): Stamp | undefined {
  const [, version, checksum] = new RegExp(stampPattern).exec(text ?? '') ?? [];
  return version && checksum ? { version, checksum } : undefined;
}

export async function readStamp(client: ClientBase): Promise<Stamp | undefined> {
  const { rows } = await client.query<{ description: string }>(stampQuery);
  return parseStamp(rows[0]?.description);
}

export function stampSql({ version, checksum }: Stamp): string {
  const comment = escapeLiteral(`Installed by Trunkline ${version}, checksum ${checksum}.`);
  return `comment on table trunkline.installed_files is ${comment}`;
}

/** Leaves an equal stamp alone, so that a role that does not own the table can still restore missing rows. */
export async function writeStamp(client: ClientBase, { version, checksum }: Stamp): Promise<void> {
  const present = await readStamp(client);
  if (present?.version !== version || present.checksum !== checksum) {
    await client.query(stampSql({ version, checksum }));
  }
}
