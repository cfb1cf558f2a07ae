import type { Client } from 'pg';
import { migrate } from '../entries/migrate/index.ts';
import { builtInRoles } from '../migrator/privileges/roles.ts';
import { fingerprintOf, thisRelease } from '../migrator/release.ts';
import { isDatabaseError } from '../postgres/statements/is-database-error.ts';

/**
 * A template holds nothing but a new schema, so its copies share no queue, key or setting. Each role has its own,
 * because a copy keeps the owners of its objects. It is an ordinary database: `pg_upgrade` rejects one that refuses
 * connections, and `drop database` one that is marked as a template.
 */

const prefix = 'trunkline_template_';
const label = 'A template of trunkline/testing, which may be dropped. Last used on ';

/** The server's clock dates a template, because a test may have faked its own. */
const commentOf = (daysAgo: number): string =>
  `'${label}' || to_char(now() at time zone 'UTC' - interval '${daysAgo} days', 'YYYY-MM-DD')`;

/** PostgreSQL takes five seconds to refuse to copy or drop a database that has a session. */
const ownTemplates = `
  select datname as name, comment
  from pg_database, shobj_description(oid, 'pg_database') as comment
  where datname ~ '^${prefix}[0-9a-f]{16}$'
    and pg_get_userbyid(datdba) = current_user
    and starts_with(comment, '${label}')
    and not exists (select from pg_stat_activity where datid = pg_database.oid and usename is not null)`;

/** Creates a database with the schema. It copies the template, which it makes if there is none. */
export async function createFromTemplate(client: Client, name: string, url: string): Promise<void> {
  async function install(): Promise<void> {
    await client.query(`create database ${name} template template0 encoding 'UTF8'`);
    await migrate(url, () => {});
  }
  if (!(await copy(client, await nameTemplate(client), name))) {
    await install();
    // The installation may have created roles, which changes the name.
    const template = await nameTemplate(client);
    if ((await turnIntoTemplate(client, name, template)) && !(await copy(client, template, name))) {
      await install();
    }
  }
  const unused = await client.query<{ name: string }>(
    `${ownTemplates} and comment < (${commentOf(7)}) collate "C"`,
  );
  for (const each of unused.rows) {
    await succeeds(client, `drop database ${each.name}`);
  }
}

/** A template may outlive an upgrade of PostgreSQL, and has no privileges for a built-in role that is created later. */
async function nameTemplate(client: Client): Promise<string> {
  const { rows } = await client.query(
    'select version(), current_user, session_user, array(select to_regrole(unnest($1::text[])))::text',
    [builtInRoles],
  );
  return prefix + fingerprintOf(thisRelease, rows);
}

async function copy(client: Client, template: string, name: string): Promise<boolean> {
  const { rows } = await client.query(`${ownTemplates} and datname = $1`, [template]);
  if (rows.length === 0) {
    return false;
  }
  await succeeds(client, recordUse(template));
  return await succeeds(client, `create database ${name} template ${template}`);
}

/**
 * One transaction names and labels the template. Until then, it is a test database, which is dropped after a crash.
 * Returns false if another process was first.
 */
function turnIntoTemplate(client: Client, name: string, template: string): Promise<boolean> {
  return succeeds(
    client,
    // A pooler may have kept the migration's session.
    `select pg_terminate_backend(pid) from pg_stat_activity where datname = '${name}' and usename = current_user;
    alter database ${name} rename to ${template};
    ${recordUse(template)}`,
  );
}

/** Writes only once a day, because a comment waits for the copies in progress. */
function recordUse(template: string): string {
  return `do $$ begin
    if not exists (${ownTemplates} and datname = '${template}' and comment = ${commentOf(0)}) then
      execute format('comment on database ${template} is %L', ${commentOf(0)});
    end if;
  end $$`;
}

/** Other processes make and drop templates too, and a test can do without one. */
async function succeeds(client: Client, text: string): Promise<boolean> {
  try {
    await client.query(text);
    return true;
  } catch (error) {
    if (isDatabaseError(error)) {
      return false;
    }
    throw error;
  }
}
