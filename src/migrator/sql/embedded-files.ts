import type { ClientBase, DatabaseError } from 'pg';
import type { Script } from './schema-files.ts';

/** Embeds SQL files in a PL/pgSQL block, so that one statement runs many of them. */

/**
 * What some migration tool or driver would rewrite, even inside a string: `%`, `?`, `:name`, `${name}`, backslashes,
 * and anything but printable ASCII. The rest are our own dollar quotes and the prefix of an escape.
 */
const unsafe = /[%?\\]|[^\n -~]|(?<![:\w]):(?=\w)|\$(?=\{|file|trunkline)|@(?=o)/gu;

/** Writes each unsafe byte as `@o` and three octal digits. */
function escapeText(text: string): string {
  return text.replace(unsafe, (character) =>
    [...Buffer.from(character)].map((byte) => `@o${byte.toString(8).padStart(3, '0')}`).join(''),
  );
}

/** Returns a jsonb expression that maps the name of each file to its escaped text. */
export function embed(scripts: readonly Script[]): string {
  const pairs = scripts.map(({ name, text }) => `${quote(name)}, $file$${escapeText(text)}$file$`);
  return `pg_catalog.jsonb_object(array[\n${pairs.join(',\n\n')}\n]::text[])`;
}

/** Returns a string literal that means the same under any setting, for text without backslashes. */
export function quote(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

const unchangedNotice = 'The schema trunkline has not been changed.';

/**
 * Returns a PL/pgSQL block that runs files in order. An error keeps its SQLSTATE and gains the file's name.
 *
 * All files share one subtransaction, since more than 64 would slow down every snapshot in the cluster. Carriage
 * returns are dropped, because they can only come from converted line endings.
 *
 * @param texts an expression for the result of `embed`
 * @param names an expression for an array of its keys
 */
export function runFilesBlock(texts: string, names: string): string {
  return `declare
      v_file text;
      v_detail text;
      v_hint text;
    begin
      foreach v_file in array ${names} loop
        execute convert_from(decode(replace(replace(${texts} ->> v_file, chr(13), ''), '@o', chr(92)), 'escape'), 'UTF8');
      end loop;
    exception when others then
      get stacked diagnostics v_detail = pg_exception_detail, v_hint = pg_exception_hint;
      raise using
        errcode = sqlstate,
        message = concat(sqlerrm, ' (in migrations/', v_file, '.sql)'),
        detail = concat_ws(chr(10), nullif(v_detail, ''), nullif(v_hint, ''), ${quote(unchangedNotice)});
    end;`;
}

/** Rewrites an error as `runFilesBlock` does, for a file that ran outside such a block. */
export function addFileToError(error: DatabaseError, name: string): DatabaseError {
  error.message += ` (in migrations/${name}.sql)`;
  error.detail = [error.detail, error.hint, unchangedNotice].filter(Boolean).join('\n');
  error.hint = undefined;
  // Node.js prints the stack of an uncaught error, which would still have the old message.
  Error.captureStackTrace(error);
  return error;
}

/** A statement must arrive within the migrator's response timeout, even over a slow link. */
const batchLength = 200_000;

/** Runs files in order, in few round trips. */
export async function runFiles(client: ClientBase, scripts: readonly Script[]): Promise<void> {
  const pending = [...scripts];
  while (pending.length > 0) {
    let length = 0;
    const last = pending.findIndex(({ text }) => {
      length += text.length;
      return length >= batchLength;
    });
    const batch = pending.splice(0, last < 0 ? pending.length : last + 1);
    await client.query(`do $trunkline$
    declare
      v_texts constant jsonb := ${embed(batch)};
    begin
      ${runFilesBlock('v_texts', `array[${batch.map(({ name }) => quote(name))}]`)}
    end
    $trunkline$`);
  }
}
