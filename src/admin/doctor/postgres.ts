import type { Pool } from 'pg';
import { checkCompatibility } from '../../migrator/installed/compatibility.ts';
import type { CheckedDatabase, Finding } from './finding.ts';
import { findSettingsOff } from './settings-off.ts';

/** Checks of the PostgreSQL server and its settings. */

export async function checkServer({ pool }: CheckedDatabase): Promise<Finding[]> {
  const about = 'PostgreSQL';
  const { version, obstacle, advice } = await checkCompatibility(pool);
  if (obstacle !== undefined) {
    return [{ level: 'problem', about, text: obstacle }];
  }
  return [
    advice === undefined
      ? { level: 'ok', about, text: `Version ${version} with a suitable encoding.` }
      : { level: 'notice', about, text: advice },
  ];
}

export async function checkAutovacuum({ pool }: CheckedDatabase): Promise<Finding[]> {
  const about = 'autovacuum';
  const settings = await findSettingsOff(pool, ['autovacuum', 'track_counts']);
  return settings.length === 0
    ? [{ level: 'ok', about, text: 'It is on.' }]
    : settings.map(({ name, advice }) => ({
        level: 'problem',
        about,
        text: `The setting ${name} is off, so dead rows are never removed. ${advice}`,
      }));
}

export async function checkCompression({ pool }: CheckedDatabase): Promise<Finding[]> {
  // Only a build with LZ4 lists it. A value set for the role or the connection would override the advice.
  const { rows } = await pool.query<{ database: string; is_overridden: boolean }>(
    `select quote_ident(current_database()) as database, source in ('user', 'database user', 'client') as is_overridden
    from pg_settings
    where name = 'default_toast_compression' and setting = 'pglz' and 'lz4' = any (enumvals)`,
  );
  return rows.map(({ database, is_overridden }): Finding => {
    const advice = is_overridden
      ? 'Change default_toast_compression to lz4 in the settings of this role or connection.'
      : `To use it in new connections, run: alter database ${database} set default_toast_compression = lz4;`;
    const text = `LZ4 is available, and needs less CPU time than pglz for messages over 2 kB. ${advice}`;
    return { level: 'notice', about: 'compression', text };
  });
}

/** What PostgreSQL may lose, and how much a setting matters. */
const settingsThatLose = {
  fsync: {
    level: 'problem',
    loss: 'a crash of its machine can destroy the whole database',
  },
  full_page_writes: {
    level: 'problem',
    loss: 'a crash of its machine can damage tables, unless the file system writes whole pages',
  },
  synchronous_commit: {
    level: 'notice',
    loss: 'a crash can lose the most recent messages, even though their sends were acknowledged',
  },
} as const;

export async function checkDurability({ pool }: CheckedDatabase): Promise<Finding[]> {
  const about = 'durability';
  // Neon commits to its storage service and never recovers from the local disk, which the other two settings protect.
  const onNeon = await isNeon(pool);
  const settings = await findSettingsOff(
    pool,
    onNeon ? ['synchronous_commit'] : ['fsync', 'full_page_writes', 'synchronous_commit'],
  );
  if (settings.length === 0) {
    const reason = onNeon ? ' Neon stores them in its storage service, so it needs no fsync.' : '';
    return [{ level: 'ok', about, text: `Acknowledged writes survive a crash.${reason}` }];
  }
  return settings.map(({ name, advice }) => {
    const { level, loss } = settingsThatLose[name];
    return { level, about, text: `${name} is off, so ${loss}. ${advice}` };
  });
}

async function isNeon(pool: Pool): Promise<boolean> {
  const { rows } = await pool.query(
    `select where concat(current_setting('neon.tenant_id', true), current_setting('neon.timeline_id', true)) <> ''`,
  );
  return rows.length > 0;
}

/** Connections of a server process beside its pool for requests. */
const otherConnections = 3;

/** Of the console, which only the first process has. */
const consoleConnections = 2;

interface ConnectionLimit {
  name: string;
  available: number;
  used: number;
  /** Those of `used` that are not Trunkline's in this database. */
  others: number;
  processes: number;
}

/** Returns the limits of the server, the role and the database. The last two do not apply to superusers. */
const connectionLimitsQuery = `
  with sessions as (
    select
      usename = session_user as is_of_role,
      datname = current_database() as is_in_database,
      -- A server closes a connection that is idle for a minute, so an older one is a pooler's, with a stale name.
      application_name = 'trunkline maintenance'
        and (state = 'idle' and state_change < now() - interval '1 minute') is not true as is_process,
      -- A name in the connection string replaces ours, for this session too.
      datname = current_database()
        and (application_name like 'trunkline%' or application_name = current_setting('application_name')) as is_ours
    from pg_stat_activity
    -- Without pg_read_all_stats, backend_type is null for other roles' sessions. Citus's daemon looks like a client then.
    where coalesce(
      backend_type = 'client backend',
      datid is not null and usesysid is not null and application_name <> 'Citus Maintenance Daemon'
    )
  ),
  limits (scope, name, available) as (
    select 'server', 'max_connections',
      current_setting('max_connections')::integer
        - current_setting('superuser_reserved_connections')::integer
        - coalesce(current_setting('reserved_connections', true)::integer, 0)
    union all
    select 'role', format('the connection limit of role %I', rolname), rolconnlimit
    from pg_roles
    where rolname = session_user and rolconnlimit >= 0 and not rolsuper
    union all
    select 'database', format('the connection limit of database %I', datname), datconnlimit
    from pg_database
    where datname = current_database() and datconnlimit >= 0 and current_setting('is_superuser') = 'off'
  )
  select
    name,
    available,
    count(*)::integer as used,
    count(*) filter (where is_ours is not true)::integer as others,
    count(*) filter (where is_in_database and is_process)::integer as processes
  from limits
  join sessions on case scope when 'role' then is_of_role when 'database' then is_in_database else true end
  group by scope, name, available
  order by scope desc`;

/** A pooler gives its clients made-up process IDs. */
async function isBehindPooler(pool: Pool): Promise<boolean> {
  const client = await pool.connect();
  // The query reports a lost connection. Without a listener, the event would end the process.
  const ignore = (): void => {};
  client.on('error', ignore);
  try {
    const { rows } = await client.query<{ pid: number }>('select pg_backend_pid() as pid');
    return 'processID' in client && client.processID !== rows[0]?.pid;
  } finally {
    client.off('error', ignore).release();
  }
}

export async function checkConnections(database: CheckedDatabase): Promise<Finding[]> {
  const { pool, config, isApplication } = database;
  const about = 'connections';
  const { rows } = await pool.query<ConnectionLimit>(connectionLimitsQuery);
  const isPooled = await isBehindPooler(pool);
  const { workerCount, poolSize } = config;
  return rows.map(({ name, available, used, others, processes }): Finding => {
    const inUse = `${used} of ${available} are in use (${name}), ${others} by other clients.`;
    if (isApplication) {
      return used > 0.9 * available
        ? { level: 'problem', about, text: `${inUse} Use smaller pools, or raise ${name}.` }
        : { level: 'ok', about, text: inUse };
    }
    if (isPooled) {
      // A pooled backend keeps the name of its last client, so names say nothing about server processes.
      const text = `${inUse} A connection pooler is in between, so its pool size limits the servers' connections.`;
      return { level: 'ok', about, text };
    }
    const needed =
      Math.max(workerCount, processes) * (poolSize + otherConnections) +
      (config.admin !== undefined && config.console !== 'off' ? consoleConnections : 0);
    const use = `${inUse} Server processes: ${processes}. With pools of ${poolSize}, ${needed} may be needed.`;
    return needed + others > available
      ? {
          level: 'problem',
          about,
          text: `${use} Lower TRUNKLINE_POOL_SIZE or TRUNKLINE_WORKERS, or raise ${name}.`,
        }
      : { level: 'ok', about, text: use };
  });
}

/** Far more than NTP leaves, and far less than the 15 minutes for which a signature is valid. */
const clockToleranceSeconds = 10;

export async function checkClock({ pool }: CheckedDatabase): Promise<Finding[]> {
  const askedAtMs = Date.now();
  const { rows } = await pool.query<{ ms: number }>(
    'select (1000 * extract(epoch from clock_timestamp()))::double precision as ms',
  );
  const answeredAtMs = Date.now();
  const databaseMs = rows[0]?.ms ?? 0;
  return [compareClocks(databaseMs, { askedAtMs, answeredAtMs })];
}

/** The answer may have been on its way for any part of the time since the question. */
export function compareClocks(
  databaseMs: number,
  { askedAtMs, answeredAtMs }: { askedAtMs: number; answeredAtMs: number },
): Finding {
  const aheadSeconds = Math.max(databaseMs - answeredAtMs, 0) / 1_000;
  const behindSeconds = Math.max(askedAtMs - databaseMs, 0) / 1_000;
  const seconds = Math.round(Math.max(aheadSeconds, behindSeconds));
  const about = 'clock';
  return seconds > clockToleranceSeconds
    ? {
        level: 'problem',
        about,
        text: `The clock of the database is ${seconds} s ${aheadSeconds > 0 ? 'ahead of' : 'behind'} this machine's. Delays use the former and signatures the latter. Synchronize both with NTP.`,
      }
    : { level: 'ok', about, text: 'The database and this machine agree.' };
}
