import { expect, it, vi } from 'vitest';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';
import { untilStatementsWait } from '../support/locks.ts';
import { openSession } from '../support/sessions.ts';

const database = useDatabase();
const { pool, url } = database;
const compiled = useCompiledServer();

vi.setConfig({ testTimeout: 240_000 });

async function count(from: string): Promise<number> {
  const { rows } = await pool.query(`select count(*)::integer from trunkline.${from}`);
  return rows[0].count;
}

it('sends each schedule exactly once while servers and their backends are killed', async () => {
  await pool.query(
    `select trunkline.create_queue('plain'), trunkline.create_queue('ordered.fifo', '{"FifoQueue": true}'),
      trunkline.create_queue('copies'), trunkline.create_topic('events'),
      trunkline.subscribe('events', 'copies', '{"RawMessageDelivery": true}');

    -- Stops a batch after its sends and before it removes its schedules, while the test holds the lock.
    create function public.hold() returns trigger language plpgsql set lock_timeout = 0
      as $$ begin perform pg_advisory_xact_lock_shared(1); return null; end $$;
    create trigger hold after delete on trunkline.schedules execute function public.hold()`,
  );
  const start = () => startServerProcess(compiled, { DATABASE_URL: url });
  const servers = await Promise.all([start(), start(), start()]);
  const holder = await openSession(database);
  const perRound = 600;
  const rounds = ['backend', 'server', 'both'];

  for (const [round, victim] of rounds.entries()) {
    await holder.query('select pg_advisory_lock(1)');
    await pool.query(
      `select trunkline.create_schedule(
        'n' || n, (array['plain', 'ordered.fifo'])[n % 3], case when n % 3 = 0 then 'events' end, n::text,
        send_at => now(), message_group_id => 'g' || n % 5
      ) from generate_series($1::integer + 1, $1::integer + $2::integer) as n`,
      [round * perRound, perRound],
    );
    await untilStatementsWait(pool, 'send schedules');
    if (victim !== 'backend') {
      await Promise.all(servers.splice(0).map((server) => server.kill('SIGKILL')));
      servers.push(...(await Promise.all([start(), start()])));
    }
    if (victim !== 'server') {
      await pool.query(
        `select pg_terminate_backend(pid) from pg_stat_activity
        where datname = current_database() and wait_event = 'advisory' and query like '%send schedules%'`,
      );
    }
    await holder.query('select pg_advisory_unlock(1)');
    await expect.poll(() => count('schedules'), { timeout: 60_000 }).toBe(0);
  }

  const { rows } = await pool.query<{ number: number; group: string | null }>(
    `select body::integer as number, case when is_fifo then group_id end as group
    from trunkline.messages join trunkline.queues on queues.id = queue_id
    order by messages.id`,
  );
  const ascending = (numbers: number[]) => numbers.toSorted((a, b) => a - b);
  expect(ascending(rows.map(({ number }) => number))).toEqual(
    Array.from({ length: rounds.length * perRound }, (_, index) => index + 1),
  );
  for (const name of ['g0', 'g1', 'g2', 'g3', 'g4']) {
    const numbers = rows.filter(({ group }) => group === name).map(({ number }) => number);
    expect(numbers).toEqual(ascending(numbers));
  }
});
