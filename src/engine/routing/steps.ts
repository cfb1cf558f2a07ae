import { setTimeout as sleep } from 'node:timers/promises';
import { sql } from 'kysely';
import type { QueryResultRow } from 'pg';
import type { QueueAddress } from '../../sqs/queue-address.ts';
import type { DatabaseSet } from './database-set.ts';
import type { Step } from './plan.ts';

/** Sends to a FIFO queue are held while its last messages leave, so the end of that is polled for. */
const cutOver = { polls: 20, pauseMs: 50 };
const deduplicationsPerStep = 10_000;
const detourMessagesPerStep = 1_000;

const queueVersion = sql.ref<string>('queue.xmin');

/** Performs a step. Any server may repeat it, stop after any statement, or run it after it has become obsolete. */
export async function perform(
  databases: DatabaseSet,
  queue: QueueAddress,
  step: Step,
): Promise<void> {
  const { database, id = null, version = null, forwardsTo = '', detourId } = step.place;
  const run = async <Row extends QueryResultRow>(at: string, text: string, ...values: unknown[]) =>
    (await databases.require(at).statements.run<Row>(text, values))[0];
  const tables = (at: string) => databases.require(at).statements.typed;
  // Applications may hold locks for minutes.
  const call = (at: string, text: string, ...values: unknown[]) =>
    run(at, `select ${text} from trunkline._limit_lock_waits(500)`, ...values);

  switch (step.kind) {
    case 'set route': {
      const home = await tables(step.home.database)
        .selectFrom('trunkline.queues as queue')
        .select(sql<string>`trunkline._home_columns(queue)::text`.as('columns'))
        .where('id', '=', step.home.id ?? null)
        .where('forwards_to', 'is', null)
        .executeTakeFirst();
      if (home !== undefined) {
        const values = [id, version, step.home.database, home.columns];
        await call(database, 'trunkline._set_route($1, $2, $3, $4)', ...values);
      }
      return;
    }
    case 'remove route':
      await call(database, 'trunkline._remove_route($1, $2)', id, version);
      return;
    case 'stop relay':
      await call(database, 'trunkline._stop_relay($1)', id);
      return;
    case 'cancel move':
      await tables(database)
        .updateTable('trunkline.queues as queue')
        .set({ moves_to: null })
        .where('id', '=', id)
        .where(queueVersion, '=', version)
        .execute();
      return;
    case 'give up': {
      const { target } = step;
      // The queue has no home until the target has this lock, so make sure that it is available.
      const lock = '(select id from trunkline.queues where id = $1 for update)';
      await call(target.database, lock, target.id);
      const giveUp = 'trunkline._move_queue_away($1, $2, null, gen_random_uuid())';
      await call(database, giveUp, id, target.database);
      return;
    }
    case 'hand over': {
      const handover = await tables(database)
        .selectFrom('trunkline.queue_moves as move')
        .innerJoin('trunkline.queues as queue', 'queue.id', 'move.queue_id')
        .select(({ cast }) => [
          'move.handover_id as id',
          cast<string>('queue.home_columns', 'text').as('columns'),
        ])
        .where('queue.id', '=', id)
        .where(queueVersion, '=', version)
        .where('move.handover_id', 'is not', null)
        .executeTakeFirst();
      if (handover !== undefined) {
        const values = [handover.columns, database, handover.id];
        await call(forwardsTo, 'trunkline._take_over_queue($1, $2, $3)', ...values);
        await tables(database)
          .updateTable('trunkline.queue_moves')
          .set({ handover_id: null })
          .where('handover_id', '=', handover.id)
          .execute();
        await databases.reservations.move(forwardsTo, queue);
      }
      return;
    }
    case 'copy deduplication ids': {
      const page = await run<{ deduplications: string | null; last_key: string[] | null }>(
        database,
        `select deduplications, last_key
        from trunkline.queue_moves as move, trunkline._deduplications_to_copy(move, $2)
        where queue_id = $1`,
        id,
        deduplicationsPerStep,
      );
      const values = [step.home.id, page?.deduplications];
      await call(step.home.database, 'trunkline._store_deduplications($1, $2)', ...values);
      const lastKey = page?.last_key ?? null;
      await tables(database)
        .updateTable('trunkline.queue_moves')
        .set({ copied_through: lastKey, ...(lastKey === null && { copy_until_id: null }) })
        .where('queue_id', '=', id)
        .execute();
      return;
    }
    case 'end move':
      for (let poll = 0; poll < cutOver.polls; poll += 1) {
        if (step.place.move !== undefined) {
          await call(database, 'trunkline._end_move($1)', id);
        }
        const move = await tables(database)
          .selectFrom('trunkline.queue_moves')
          .select(['is_drained', 'until_id'])
          .where('queue_id', '=', id)
          .executeTakeFirst();
        if (step.place.move === undefined || move?.is_drained) {
          const values = [step.home.id, step.home.version, move?.until_id ?? 0];
          await call(step.home.database, 'trunkline._complete_move($1, $2, $3)', ...values);
          return;
        }
        if (!move?.until_id || step.home.detourId === undefined) {
          return;
        }
        await sleep(cutOver.pauseMs);
      }
      return;
    case 'forget move':
      await tables(database)
        .deleteFrom('trunkline.queue_moves')
        .where('queue_id', '=', ({ selectFrom }) =>
          selectFrom('trunkline.queues as queue')
            .select('id')
            .where('id', '=', id)
            .where(queueVersion, '=', version),
        )
        .execute();
      return;
    case 'end detour':
      await call(database, 'trunkline._drain_detour($1, $2)', detourId, detourMessagesPerStep);
      return;
    case 'wait':
      return;
  }
}
