import type { Pool } from 'pg';
import { typedDatabase } from '../../postgres/statements/typed-database.ts';
import type { CheckedDatabase, Finding, Subject } from '../doctor/finding.ts';
import { listNames, type Target, type Viewer } from '../viewer.ts';
import { readScheduleHealth } from './read-schedule-health.ts';

const about = 'schedules';
const maxNamed = 5;

interface NamedSchedule extends Target {
  accountId: string;
  name: string;
}

interface FailingSchedule extends NamedSchedule {
  lastError: string;
  isBlocked: boolean;
}

/** A viewer gets the first few of every target, because it may not see the first few of all. */
async function readFailing(pool: Pool, viewer: Viewer | undefined): Promise<FailingSchedule[]> {
  const { rows } = await pool.query<FailingSchedule>(
    `select
      account_id as "accountId",
      name,
      queue_name as "queueName",
      topic_name as "topicName",
      last_error as "lastError",
      is_blocked as "isBlocked"
    from (
      select
        *,
        row_number() over (partition by account_id, queue_name, topic_name order by is_blocked, failing_since) as place
      from trunkline.schedules
      where failing_since is not null
    ) as failing
    where place <= $1
    order by is_blocked, failing_since
    limit $2`,
    [maxNamed, viewer ? null : maxNamed],
  );
  return rows;
}

/**
 * A skipped run has advanced its schedule too, unless a new expression has restarted it since. The query reads the
 * partial index of recurring schedules.
 */
async function checkFutureRuns(pool: Pool, viewer: Viewer | undefined): Promise<Finding[]> {
  const { rows } = await pool.query<NamedSchedule>(
    `select account_id as "accountId", name, queue_name as "queueName", topic_name as "topicName"
    from trunkline.schedules
    where cron is not null
      and greatest(last_due_at, case when due_at > last_skipped_at then last_skipped_at end)
        > clock_timestamp() + interval '1 minute'
    order by account_id collate "C", name collate "C"`,
  );
  if (rows.length === 0) {
    return [];
  }
  const subjects = shownTo(viewer, rows).map(
    ({ accountId, name }): Subject => ({ kind: 'schedule', accountId, name }),
  );
  const named = subjects.map(({ accountId, name }) => `${accountId}/${name}`);
  const summary = 'The last run of these schedules is in the future';
  const advice =
    "The database's clock was set back, and they send nothing until it catches up. To restart one sooner, delete it and create it again, which can repeat runs that it has already sent.";
  return [
    {
      level: 'problem',
      about,
      text: `${summary}: ${listNames(named, rows.length)}. ${advice}`,
      list: { summary, subjects, total: rows.length, advice },
    },
  ];
}

function shownTo<Row extends NamedSchedule>(viewer: Viewer | undefined, rows: Row[]): Row[] {
  return rows
    .filter(
      (row) => viewer === undefined || (row.accountId === viewer.accountId && viewer.mayView(row)),
    )
    .slice(0, maxNamed);
}

export async function checkSchedules({ pool, viewer }: CheckedDatabase): Promise<Finding[]> {
  const { failing, lagSeconds, isOverdue } = await readScheduleHealth(typedDatabase(pool));
  const findings: Finding[] = [];
  if (failing > 0) {
    const rows = await readFailing(pool, viewer);
    const shown = shownTo(viewer, rows);
    const named = shown.map((row) => `${row.accountId}/${row.name} (${row.lastError})`);
    const subjects = shown.map(
      ({ accountId, name, lastError }): Subject => ({
        kind: 'schedule',
        accountId,
        name,
        detail: lastError,
      }),
    );
    const summary = 'These schedules cannot send';
    const advice = 'They are retried until you fix the cause or delete them.';
    findings.push({
      // A lock ends by itself, and another check reports long transactions.
      level: rows.every((row) => row.isBlocked) ? 'notice' : 'problem',
      about,
      text: `${summary}: ${listNames(named, failing)}. ${advice}`,
      list: { summary, subjects, total: failing, advice },
    });
  }
  if (isOverdue) {
    findings.push({
      level: 'problem',
      about,
      text: `A schedule has been due for ${Math.round(lagSeconds)} seconds. Check that maintenance is running and is not from an older version of Trunkline, and that no open transaction has changed the schedule.`,
    });
  }
  findings.push(...(await checkFutureRuns(pool, viewer)));
  return findings.length > 0
    ? findings
    : [
        {
          level: 'ok',
          about,
          text: 'None failing or overdue. This checks that they send, not whether their runs succeed.',
        },
      ];
}
