import { readMigrationNames, readScript, type Script } from './schema-files.ts';

/**
 * Reads the numbered migrations so that each adopts the indexes that were built ahead of it. A released file never
 * changes, so the conditions are added here. The migrator and the script both run the result.
 */

/** An index on a table that may already be large when its migration runs. */
export interface IndexAhead {
  name: string;
  table: string;
  /** Adds the columns that the index needs, and drops what a failed build has left. It locks the table briefly. */
  preparation: string;
  /** Builds the index without blocking writes. It cannot run in a transaction. */
  build: string;
}

export interface Migration extends Script {
  indexes: IndexAhead[];
}

/** The settings under which migrations run. Otherwise, one that reads a few queues may scan all messages for each. */
export const migrationSettings: Record<string, string> = { enable_seqscan: 'off', jit: 'off' };

/** Indexes that only spare a migration a scan, and that it drops afterwards. */
const temporaryIndexes: Record<string, string> = {
  // It looks for dead letters in every queue that has had a redrive, and such a queue can hold the whole backlog.
  '0032_outcomes': `create index messages_to_count_idx on trunkline.messages (queue_id, dead_letter_source_arn)
  where dead_letter_source_arn is not null;`,
};

interface Statement {
  sql: string;
  name: string;
  table: string;
}

function findStatements(text: string, pattern: RegExp): Statement[] {
  return [...text.matchAll(pattern)].map(({ 0: sql, groups: { name = '', table = '' } = {} }) => ({
    sql,
    name,
    table,
  }));
}

/** Leaves out the indexes of new tables, and those of `queues`, which is never large. */
function findIndexes(text: string): Statement[] {
  return findStatements(
    text,
    /^create (?:unique )?index (?<name>\w+)\s+on trunkline\.(?<table>\w+)[^;]+;/gm,
  ).filter(({ table }) => table !== 'queues' && !text.includes(`table trunkline.${table} (`));
}

function findColumnsOf(index: Statement, scripts: readonly Script[]): Statement[] {
  const words: string[] = index.sql.match(/\w+/g) ?? [];
  return scripts
    .flatMap(({ text }) =>
      findStatements(
        text,
        /^alter table trunkline\.(?<table>\w+)\s+add column (?<name>\w+)[^;]+;/gm,
      ),
    )
    .filter(({ table, name }) => table === index.table && words.includes(name));
}

function addIfMissing({ sql }: Statement): string {
  return sql.replaceAll('add column ', 'add column if not exists ');
}

/** `if not exists` would adopt an invalid index, which no query uses. */
function dropIfInvalid({ name }: Statement): string {
  return `do $$ begin
  if not (select indisvalid from pg_catalog.pg_index where indexrelid = pg_catalog.to_regclass('trunkline.${name}')) then
    drop index trunkline.${name};
  end if;
end $$;`;
}

export async function readMigrations(directory: string): Promise<Migration[]> {
  const names = await readMigrationNames(directory);
  const scripts = names.map((name) => readScript(directory, name));
  const columns = scripts
    .flatMap(({ text }) => findIndexes(text))
    .flatMap((index) => findColumnsOf(index, scripts));
  return scripts.map(({ name, text: original }) => {
    const permanent = findIndexes(original);
    const temporary = findIndexes(temporaryIndexes[name] ?? '');
    let text = original;
    for (const column of columns) {
      text = text.replace(column.sql, () => addIfMissing(column));
    }
    for (const index of permanent) {
      const adoption = index.sql.replace('index', 'index if not exists');
      text = text.replace(index.sql, () => `${dropIfInvalid(index)}\n${adoption}`);
    }
    for (const index of temporary) {
      text += `\ndrop index if exists trunkline.${index.name};\n`;
    }
    const indexes = [...permanent, ...temporary].map((index) => ({
      name: index.name,
      table: index.table,
      preparation: [...findColumnsOf(index, scripts).map(addIfMissing), dropIfInvalid(index)].join(
        '\n',
      ),
      build: index.sql.replace('index', 'index concurrently if not exists'),
    }));
    return { name, text, indexes };
  });
}
