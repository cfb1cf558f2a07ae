import type { ClientBase, Pool } from 'pg';

export const rowSecurityAdvice =
  "Trunkline has its own access control and must see every row. Run as the tables' owner, for each of them: alter table trunkline.<table> no force row level security, disable row level security;";

/** Selects the tables in which row-level security hides every row from the current role, since no policy admits it. */
export const hiddenTablesQuery = `select relation.relname::text as name
    from pg_class as relation
    where relation.relnamespace = to_regnamespace('trunkline')
      and relation.relrowsecurity
      and row_security_active(relation.oid)
      and not exists (
        select
        from pg_policy as policy, unnest(policy.polroles) as role_id
        where policy.polrelid = relation.oid
          and policy.polpermissive
          and case when role_id = 0 then true else pg_has_role(role_id, 'usage') end
      )
    order by name`;

export async function findHiddenTables(client: ClientBase | Pool): Promise<string[]> {
  const { rows } = await client.query<{ name: string }>(hiddenTablesQuery);
  return rows.map(({ name }) => name);
}

/** Also returns the tables with a policy for the current role, which may or may not admit every row. */
export async function findRestrictedTables(pool: Pool): Promise<string[]> {
  const { rows } = await pool.query<{ name: string }>(
    `select relname::text as name
    from pg_class
    where relnamespace = to_regnamespace('trunkline') and relrowsecurity and row_security_active(oid)
    order by name`,
  );
  return rows.map(({ name }) => name);
}

export function describeHiddenTables(tables: readonly string[]): string {
  return `Row-level security hides the rows of these tables in the schema trunkline: ${tables.join(', ')}. FORCE ROW LEVEL SECURITY does so even from their owner. ${rowSecurityAdvice}`;
}
