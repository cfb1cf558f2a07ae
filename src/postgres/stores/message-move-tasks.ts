import type { QueryResultRow } from 'pg';
import { inAwsPartition } from '../../sqs/queue-address.ts';
import type { StatementRunner } from '../statements/statement.ts';
import type { Actor } from './actor.ts';
import { QueueChanges } from './queue-changes.ts';
import type { QueueId } from './queue-lookups.ts';

export interface MessageMoveTask extends QueryResultRow {
  /** Null when the task has ended. */
  taskHandle: string | null;
  status: string;
  destinationArn: string | null;
  maxMessagesPerSecond: number | null;
  moved: string;
  toMove: string;
  failureReason: string | null;
  startedAtMs: number;
}

/** PostgreSQL cannot receive a null character, so such an ARN is replaced by another malformed one. */
function toParameter(arn: string | undefined): string | undefined {
  return arn?.includes('\0') ? '' : arn && inAwsPartition(arn);
}

/** Tasks that move the messages of dead-letter queues. The database checks the parameters, which may be absent. */
export class MessageMoveTasks {
  readonly #statements: StatementRunner;
  readonly #changes: QueueChanges;
  readonly #region: string;

  constructor(statements: StatementRunner, region: string) {
    this.#statements = statements;
    this.#changes = new QueueChanges(statements);
    this.#region = region;
  }

  /** Returns the handle of the task. */
  async start(
    request: {
      sourceArn: string | undefined;
      destinationArn: string | undefined;
      maxMessagesPerSecond: number | undefined;
    },
    actor?: Actor,
  ): Promise<string> {
    const { sourceArn, destinationArn, maxMessagesPerSecond } = request;
    return String(
      await this.#changes.run(
        sourceArn ?? '',
        '_start_message_move_task($1, $2, $3, $4)',
        [toParameter(sourceArn), toParameter(destinationArn), maxMessagesPerSecond, this.#region],
        actor,
      ),
    );
  }

  /** Returns the names of the queues that have dead letters in a queue or its detour. It reads only their counts. */
  async listOrigins(queueId: QueueId): Promise<string[]> {
    const rows = await this.#statements.run<{ name: string }>(
      `select origin.name
      from
        unnest(array[$1::bigint, (select detour_id from trunkline.queues where id = $1)]) as queue (id),
        json_object_keys(trunkline._dead_letters_by_source(queue.id)) as origin (name)
      where queue.id is not null`,
      [queueId],
    );
    return rows.map(({ name }) => name);
  }

  /** Returns the latest tasks, the newest first. */
  async list(sourceArn: string | undefined, maxResults: number): Promise<MessageMoveTask[]> {
    return await this.#statements.run<MessageMoveTask>(
      `select
        task_handle as "taskHandle",
        status,
        destination_arn as "destinationArn",
        max_messages_per_second as "maxMessagesPerSecond",
        moved,
        to_move as "toMove",
        failure_reason as "failureReason",
        floor(1000 * extract(epoch from started_at))::double precision as "startedAtMs"
      from trunkline._list_message_move_tasks($1, $2, $3)`,
      [toParameter(sourceArn), maxResults, this.#region],
    );
  }

  /**
   * Returns the dead-letter queue that a handle names. Only the database reads handles: two readers of base64 would
   * disagree about some, and the permission for one queue would cancel the task of another.
   */
  async sourceArnOf(taskHandle: string | undefined): Promise<string | undefined> {
    const [handle] = await this.#statements.run<{ sourceArn: string | null }>(
      'select source_arn as "sourceArn" from trunkline._read_task_handle($1)',
      [taskHandle],
    );
    return handle?.sourceArn ?? undefined;
  }

  /** Returns how many messages the task has moved. */
  async cancel(taskHandle: string | undefined, actor?: Actor): Promise<number> {
    return Number(
      await this.#changes.run(
        taskHandle ?? '',
        '_cancel_message_move_task($1, $2)',
        [taskHandle, this.#region],
        actor,
      ),
    );
  }
}
