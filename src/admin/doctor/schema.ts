import { SecretCipher } from '../../access/secret-cipher.ts';
import { urlSettingOf } from '../../config/database-settings.ts';
import { findDatabaseProblem } from '../../postgres/migrate/compatibility.ts';
import { findMissingRoles } from '../../postgres/migrate/roles.ts';
import { StatementRunner } from '../../postgres/statements/statement.ts';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import { AccessKeyStore } from '../../postgres/stores/access-key-store.ts';
import type { CheckedDatabase, Finding } from './finding.ts';

/** Checks of the schema `trunkline` and what is in it. */

interface SchemaRights {
  role: string;
  database: string;
  mayCreate: boolean;
  /** Null without the schema. */
  owner: string | null;
  actsAsOwner: boolean | null;
  /** On which the role lacks a right, for example because somebody revoked it. */
  closedTables: string[];
}

export async function checkSchema({ pool, config }: CheckedDatabase): Promise<Finding[]> {
  const about = 'schema';
  const { rows } = await pool.query<SchemaRights>(
    `select
      quote_ident(current_user) as role,
      quote_ident(current_database()) as database,
      has_database_privilege(current_database(), 'create') as "mayCreate",
      quote_ident(pg_get_userbyid(schema.nspowner)) as owner,
      pg_has_role(schema.nspowner, 'usage') as "actsAsOwner",
      array(
        select relname::text
        from pg_class as relation
        where relnamespace = schema.oid and relkind = 'r' and not (
          has_table_privilege(relation.oid, 'select') and has_table_privilege(relation.oid, 'insert')
          and has_table_privilege(relation.oid, 'update') and has_table_privilege(relation.oid, 'delete')
        )
        order by relname
      ) as "closedTables"
    from (select) as one
    left join pg_namespace as schema on schema.nspname = 'trunkline'`,
  );
  const { role, database, mayCreate, owner = null, actsAsOwner, closedTables = [] } = rows[0] ?? {};
  if (owner === null && !mayCreate) {
    const text = `The database has no schema trunkline yet, and the role ${role} may not create it. Run as an administrator: grant create on database ${database} to ${role};`;
    return [{ level: 'problem', about, text }];
  }
  if (actsAsOwner === false) {
    const text = `The schema trunkline belongs to the role ${owner}, and servers need its rights. Use that role in its URL, or run as an administrator: grant ${owner} to ${role};`;
    return [{ level: 'problem', about, text }];
  }
  if (closedTables.length > 0) {
    const text = `The role ${role} lacks rights on tables of the schema: ${closedTables.join(', ')}. Run as an administrator: grant all on all tables in schema trunkline to ${owner};`;
    return [{ level: 'problem', about, text }];
  }
  const reason = await findDatabaseProblem(pool, { urlSetting: urlSettingOf(config) });
  return [
    reason === undefined
      ? { level: 'ok', about, text: 'It is up to date, and the role has its rights.' }
      : { level: 'problem', about, text: reason },
  ];
}

export async function checkRoles({ pool }: CheckedDatabase): Promise<Finding[]> {
  const about = 'roles';
  const missing = await findMissingRoles(pool);
  const statements = missing.map((name) => `create role ${name} nologin;`).join(' ');
  return [
    missing.length === 0
      ? { level: 'ok', about, text: 'Those for programs and people that use SQL are there.' }
      : {
          level: 'notice',
          about,
          text: `Some for programs and people that use SQL are missing. To have them, run as an administrator, and restart a server: ${statements}`,
        },
  ];
}

export async function checkAccessKeys({ pool, config }: CheckedDatabase): Promise<Finding[]> {
  const about = 'access keys';
  const keys = await new AccessKeyStore(new StatementRunner(pool), typedDatabase(pool)).list();
  const { encryptionKeys } = config.access;
  if (keys.length === 0) {
    return [{ level: 'ok', about, text: 'There is none.' }];
  }
  if (encryptionKeys === undefined) {
    const text = `There are ${keys.length}, and TRUNKLINE_ENCRYPTION_KEY is not set here. Without it a server refuses their requests.`;
    return [{ level: 'problem', about, text }];
  }
  const cipher = new SecretCipher(encryptionKeys);
  const unreadable = keys.filter(
    ({ accessKeyId, encryptedSecret }) =>
      cipher.decrypt(accessKeyId, encryptedSecret) === undefined,
  );
  return [
    unreadable.length === 0
      ? { level: 'ok', about, text: `There are ${keys.length}, and all can be used.` }
      : {
          level: 'problem',
          about,
          text: `These cannot be decrypted, so their requests are refused: ${unreadable.map(({ accessKeyId }) => accessKeyId).join(', ')}. Set the key with which they were encrypted as TRUNKLINE_PREVIOUS_ENCRYPTION_KEY, or delete them.`,
        },
  ];
}
