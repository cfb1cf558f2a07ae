import { expect, it } from 'vitest';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { findMessage } from '../../../src/postgres/stores/find-message.ts';
import type { Connection } from '../../support/sessions.ts';
import { deleteMessage, receiveOne, send } from '../../support/sql-api-calls.ts';
import { useTwoDatabases } from '../../support/two-databases.ts';
import { reapLocations, statusOf } from './status-calls.ts';

const { main, second, create, move, endMoves } = useTwoDatabases();

it.each(['orders', 'orders.fifo'])(
  'finds the messages of %s after it has moved to another database and back',
  { timeout: 120_000 },
  async (queue) => {
    await create(queue);
    await main.pool.query('select trunkline.set_archive_retention($1, 3600)', [queue]);
    for (const body of ['a', 'b', 'c']) {
      const deduplication = queue.endsWith('.fifo') && { message_deduplication_id: body };
      await send(main.pool, queue, body, { message_group_id: 'g', ...deduplication });
    }
    const deleteNext = async (connection: Connection) => {
      const { message_id, receipt_handle } = await receiveOne(connection, queue);
      await deleteMessage(connection, queue, receipt_handle);
      return message_id;
    };
    const arrive = async (from: typeof main, to: typeof main) => {
      await endMoves(from);
      const moving = 'select from trunkline.queues where num_nonnulls(moves_from, detour_id) > 0';
      await expect.poll(async () => (await to.pool.query(moving)).rowCount).toBe(0);
      await reapLocations(from.pool);
      await reapLocations(to.pool);
    };

    const archivedInMain = await deleteNext(main.pool);
    await move(queue, 'second');
    await arrive(main, second);
    const archivedInSecond = await deleteNext(second.pool);
    await move(queue, 'main');
    await arrive(second, main);
    const { message_id: held } = await receiveOne(main.pool, queue);

    for (const [{ pool }, id, state] of [
      [main, held, 'in_flight'],
      [main, archivedInMain, 'deleted'],
      [second, archivedInSecond, 'deleted'],
    ] as const) {
      expect((await statusOf(pool, queue, id)).state).toBe(state);
      const { found } = await findMessage(new StatementRunner(pool), id);
      expect(found).toMatchObject({ queueName: queue, state });
    }
  },
);
