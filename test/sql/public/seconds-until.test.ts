import { expect, it } from 'vitest';
import { useDatabase } from '../../support/database.ts';
import { openSession, openSessionAs } from '../../support/sessions.ts';
import { createQueue } from '../../support/sql-api-calls.ts';
import { temporaryRole } from '../access/temporary-role.ts';

const database = useDatabase();
const { pool } = database;

it.each([
  [`statement_timestamp() + interval '60 seconds'`, 60],
  [`statement_timestamp() + interval '60.000001 seconds'`, 61],
  ['statement_timestamp()', 0],
  [`statement_timestamp() - interval '0.5 seconds'`, 0],
  [`'-infinity'`, 0],
  ['null', null],
])('counts the seconds until %s from the start of the statement', async (time, seconds) => {
  const session = await openSession(database);
  await session.query('begin');
  const { rows } = await session.query(
    `select trunkline.seconds_until(${time})::integer as seconds`,
  );
  await session.query('rollback');
  expect(rows).toEqual([{ seconds }]);
});

it('gives a sender the delay for every kind of send', async () => {
  const [role, queue] = [await temporaryRole(pool), await createQueue(pool)];
  await pool.query(`select trunkline.grant_queues($1, $2, '{send}')`, [role, queue]);
  const session = await openSessionAs(database, role);
  const delay = `trunkline.seconds_until(statement_timestamp() + interval '1 hour')`;
  for (const call of [
    `send($1, 'a', ${delay})`,
    `send_message($1, 'b', ${delay})`,
    `send_message_batch($1, array['c'], array[${delay}])`,
    `send_keyed_message($1, 'key', 'd', delay_seconds => ${delay})`,
  ]) {
    await session.query(`select trunkline.${call}`, [queue]);
  }
  const { rows } = await pool.query(
    'select (visible_at - sent_at)::text as delay from trunkline.message_peek($1)',
    [queue],
  );
  expect(rows).toEqual(Array(4).fill({ delay: '01:00:00' }));
});
