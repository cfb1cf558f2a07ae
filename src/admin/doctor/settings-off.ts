import type { Pool } from 'pg';

interface Setting<Name> {
  name: Name;
  source: string;
  /** Quoted for SQL. */
  role: string;
  database: string;
}

/** Returns those of the settings that are off in this session, with advice on turning each one on. */
export async function findSettingsOff<Name extends string>(
  pool: Pool,
  names: readonly Name[],
): Promise<{ name: Name; advice: string }[]> {
  const { rows } = await pool.query<Setting<Name>>(
    `select name, source, quote_ident(session_user) as role, quote_ident(current_database()) as database
    from pg_settings
    where name = any ($1) and setting = 'off'
    order by name`,
    [names],
  );
  return rows.map((setting) => ({ name: setting.name, advice: adviceFor(setting) }));
}

/** A setting must be changed where it is made, because each of these sources overrides `alter system`. */
function adviceFor({ name, source, role, database }: Setting<string>): string {
  const alter = (scope: string, target: string): string =>
    `It is set for ${scope}, and a change applies to new connections. Run: alter ${target} set ${name} = on;`;
  switch (source) {
    case 'database':
      return alter('this database', `database ${database}`);
    case 'user':
      return alter('this role', `role ${role}`);
    case 'database user':
      return alter('this role in this database', `role ${role} in database ${database}`);
    case 'global':
      return alter('all roles', 'role all');
    case 'client':
      return 'Remove it from the options in the connection string, or from PGOPTIONS.';
    case 'session':
      return "It was set after connecting. Check the connection pooler's configuration and its other clients.";
    case 'command line':
      return "Remove it from PostgreSQL's command line, and restart PostgreSQL.";
    default:
      return `On a managed service, change it in the provider's settings. Otherwise run: alter system set ${name} = on; select pg_reload_conf();`;
  }
}
