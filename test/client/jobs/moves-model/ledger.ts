import type { Pool } from 'pg';

/**
 * Records each job that a move deletes or stores, in the move's own transaction. A comparison afterward could not tell
 * what the move did from what a send or a worker did beside it. It holds no marker, so it may be part of a dump.
 */
export async function installLedger(pool: Pool): Promise<void> {
  await pool.query(`
    create table ledger (
      transaction_id xid8, queue_name text, is_job boolean, number integer, change integer, is_behind_newer boolean,
      is_retry boolean default current_query() ~ '_retry_job'
    );
    create function record_move() returns trigger language plpgsql as $$
    declare
      v_row constant trunkline.messages := case when tg_op = 'INSERT' then new else old end;
      v_number constant integer := v_row.body::json ->> 'number';
    begin
      if v_number is not null and current_query() ~ 'redrive_|_move_|_retry_job' then
        insert into public.ledger
        select pg_current_xact_id(), name, trunkline._is_job(queue), v_number, case when tg_op = 'INSERT' then 1 else -1 end,
          tg_op = 'INSERT' and trunkline._is_job(queue) and exists (
            select from trunkline.messages
            where queue_id = queue.id and id < v_row.id and (body::json ->> 'number')::integer > v_number
              and body::json ->> 'customer' = v_row.body::json ->> 'customer'
          )
        from trunkline.queues as queue
        where id = v_row.queue_id;
      end if;
      return null;
    end $$;
    create trigger record_move after insert or delete on trunkline.messages for each row execute function record_move()`);
}

/** One job's part in one transaction. */
export interface Move {
  id: string;
  number: number;
  isLost: boolean;
  isBehindNewer: boolean;
  /** It has come out of a dead-letter queue or a plain queue, where a cancel leaves it. */
  isRevival: boolean;
  isRetry: boolean;
  queueNames: string[];
}

export async function readMoves(pool: Pool): Promise<Move[]> {
  const { rows } = await pool.query<Move>(`
    select transaction_id || ' ' || number as id, number, sum(change) <> 0 as "isLost",
      bool_or(is_behind_newer) as "isBehindNewer", bool_or(change < 0 and not is_job) as "isRevival",
      bool_or(is_retry) as "isRetry", array_agg(queue_name) as "queueNames"
    from ledger
    group by transaction_id, number`);
  return rows;
}

/** Returns a row that has each marker, from any table, by the marker's number. */
export async function dumpMarkers(pool: Pool): Promise<Map<number, string>> {
  const { rows } = await pool.query(`
    select found[2]::integer as number, relname || found[1] as text
    from pg_class,
      query_to_xml(format('select stored::text from %s as stored', oid::regclass), false, true, '') as dump,
      regexp_matches(dump::text, '^(.*marker-[a-z]+-(\\d+).*)$', 'gn') as found
    where relnamespace = 'trunkline'::regnamespace and relkind = 'r'`);
  return new Map(rows.map(({ number, text }) => [number, text]));
}
