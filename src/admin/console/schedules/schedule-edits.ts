import type { PoolClient } from 'pg';
import { Trunkline } from '../../../client/index.ts';
import type { QueueDatabase } from '../../../engine/queue-database.ts';
import { type Actor, actingFor } from '../../../postgres/stores/actor.ts';
import { SqsError } from '../../../sqs/errors.ts';
import { withWarnings } from '../../schedules/sql-warnings.ts';
import type {
  EditedSchedule,
  ScheduleFields,
  ScheduleTarget,
  StoredSchedule,
} from './schedule-shapes.ts';
import { explain, type ScheduleKey, scheduleDoesNotExist } from './schedules.ts';

/** Each function here acts only on a schedule that still has the target for which the caller was authorized. */

const hasKeyAndTarget = 'account_id = $1 and name = $2 and (queue_name = $3 or topic_name = $4)';

/** A job's own schedule is marked. Only its events show that a schedule comes from a file. */
const isDeclared = `is_job and name = 'job:' || queue_name or (
  select action <> 'delete_schedule'
  from trunkline.event_log as event
  where (event.queue_name = schedule.queue_name or event.queue_name is null)
    and event.account_id = schedule.account_id and details ->> 'schedule_name' = schedule.name
    and (source = 'queues_file' or action = 'delete_schedule')
  order by occurred_at desc
  limit 1
)`;

export const declaredWarning = 'It is declared in code, so the next deploy will undo this change.';

/** @throws {SqsError} ResourceNotFoundException */
export async function readFields(
  { statements }: QueueDatabase,
  { accountId, name, queueName, topicName }: ScheduleKey & ScheduleTarget,
): Promise<EditedSchedule> {
  const [row] = await statements.run<{ fields: EditedSchedule }>(
    `select json_strip_nulls(json_build_object(
      'queueName', queue_name,
      'topicName', topic_name,
      'cron', cron,
      'timeZone', time_zone,
      'missedRuns', missed_runs,
      'sendAt', case when cron is null then due_at end,
      'messageBody', body,
      'messageGroupId', group_id,
      'subject', subject,
      'messageAttributes', attributes,
      'isDeclared', case when ${isDeclared} then true end
    )) as fields
    from trunkline.schedules as schedule
    where ${hasKeyAndTarget}`,
    [accountId, name, queueName, topicName],
  );
  if (row === undefined) {
    throw scheduleDoesNotExist(name);
  }
  return row.fields;
}

/** Unlike `create_schedule` alone, this never replaces a schedule, which may be one that the caller cannot see. */
export function createSchedule(
  home: QueueDatabase,
  key: ScheduleKey,
  fields: ScheduleFields,
  actor: Actor,
): Promise<StoredSchedule> {
  return store(home, 'create_schedule', key, fields, actor, async (client) => {
    const values = [key.accountId, key.name];
    // Claiming the name waits for a concurrent creation, and makes later ones wait.
    await client.query(
      'insert into trunkline.schedule_names (account_id, name) values ($1, $2) on conflict do nothing',
      values,
    );
    const { rowCount } = await client.query(
      'select from trunkline.schedules where account_id = $1 and name = $2',
      values,
    );
    if (rowCount !== 0) {
      throw nameIsTaken(key.name);
    }
  });
}

export function nameIsTaken(name: string): SqsError {
  return new SqsError('InvalidParameterValue', `A schedule named ${name} already exists.`);
}

export async function updateSchedule(
  home: QueueDatabase,
  present: ScheduleKey & ScheduleTarget,
  fields: ScheduleFields,
  actor: Actor,
): Promise<StoredSchedule> {
  const { accountId, name, queueName, topicName } = present;
  const warnings: string[] = [];
  const stored = await store(home, 'update_schedule', present, fields, actor, async (client) => {
    const { rows } = await client.query<{ isDeclared: boolean | null }>(
      `select ${isDeclared} as "isDeclared" from trunkline.schedules as schedule where ${hasKeyAndTarget} for update`,
      [accountId, name, queueName, topicName],
    );
    if (rows[0] === undefined) {
      throw scheduleDoesNotExist(name);
    }
    if (rows[0].isDeclared) {
      warnings.push(declaredWarning);
    }
  });
  return { ...stored, warnings: [...warnings, ...stored.warnings] };
}

async function store(
  { pools }: QueueDatabase,
  functionName: 'create_schedule' | 'update_schedule',
  { accountId, name }: ScheduleKey,
  fields: ScheduleFields,
  actor: Actor,
  lock: (client: PoolClient) => Promise<void>,
): Promise<StoredSchedule> {
  const work = async (client: PoolClient): Promise<StoredSchedule> => {
    await client.query('set transaction isolation level read committed');
    await client.query(
      ...actingFor(
        actor,
        `select set_config('trunkline.account_id', $1, true), trunkline._limit_lock_waits(500)`,
        [accountId],
      ),
    );
    await lock(client);
    const { result, warnings } = await withWarnings(client, () =>
      client.query<{ nextRunAt: string }>(
        `select to_json(trunkline.${functionName}(
          $1, queue_name => $2, topic_name => $3, cron => $4, time_zone => $5, missed_runs => $6, send_at => $7,
          message_body => $8::text, message_group_id => $9, subject => $10, message_attributes => $11::jsonb
        )) as "nextRunAt"`,
        [
          name,
          fields.queueName,
          fields.topicName,
          fields.cron,
          fields.timeZone,
          fields.missedRuns,
          fields.sendAt,
          fields.messageBody,
          fields.messageGroupId,
          fields.subject,
          fields.messageAttributes,
        ],
      ),
    );
    return {
      nextRunAt: result.rows[0]?.nextRunAt ?? '',
      warnings: warnings.map(({ text }) => text),
    };
  };
  return await new Trunkline(pools.requests)
    .transaction(work)
    .catch((error: unknown) => Promise.reject(explain(error)));
}
