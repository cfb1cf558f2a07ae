-- What servers of 0.1.0 call to maintain forwarding queues and to end moves.

-- Never changes a route: only the reconciler knows when that is safe.
create or replace function trunkline._create_forwarding_queue(
  p_account_id text,
  p_name text,
  p_attributes json,
  p_database text
)
returns void
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_is_fifo constant boolean := p_name like '%.fifo';
  v_columns constant jsonb := trunkline._parse_queue_attributes(p_attributes, v_is_fifo)
    || jsonb_build_object('account_id', p_account_id, 'name', p_name, 'is_fifo', v_is_fifo);
  v_queue trunkline.queues;
begin
  perform trunkline._set_route(null, null, p_database, v_columns);
  select * into v_queue
  from trunkline.queues as queue
  where queue.account_id = p_account_id and queue.name = p_name
  for no key update;
  if v_queue.forwards_to is null then
    raise exception 'The queue % lives in this database.', p_name using errcode = 'TQ009';
  end if;
  perform trunkline._copy_home_columns(v_queue.id, v_queue.home_columns || v_columns);
end
$$;

-- Returns the id of the last transfer from the detour of a queue.
create or replace function trunkline._last_transfer_of_detour(p_account_id text, p_queue_name text)
returns uuid
language sql
stable
set search_path = pg_catalog, pg_temp
as $$
  select latest.id
  from trunkline.queues as queue
  join trunkline.transfers as latest on latest.queue_id = queue.detour_id
  where queue.account_id = p_account_id and queue.name = p_queue_name
  order by latest.version desc
  limit 1
$$;

-- p_transfer_id is the last transfer of the detour, which the caller has withdrawn from the old place unless it was
-- stored. Returns false when the caller has to try again.
create or replace function trunkline._finish_move(
  p_account_id text,
  p_queue_name text,
  p_from text,
  p_last_id bigint,
  p_transfer_id uuid default null,
  p_is_stored boolean default false
)
returns boolean
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
declare
  v_queue record;
begin
  select queue.id, queue.xmin, queue.detour_id into v_queue
  from trunkline.queues as queue
  where queue.account_id = p_account_id and queue.name = p_queue_name and queue.moves_from = p_from;
  if not found then
    return true;
  elsif not trunkline._complete_move(v_queue.id, v_queue.xmin, p_last_id) then
    return false;
  elsif trunkline._last_transfer_of_detour(p_account_id, p_queue_name) is distinct from p_transfer_id then
    raise lock_not_available;
  end if;
  update trunkline.transfers as transfer
  set destination = '', messages = case when p_is_stored is not true then transfer.messages end
  where transfer.queue_id = v_queue.detour_id;
  return true;
exception when lock_not_available then
  return false;
end
$$;

create or replace function trunkline._forget_move(p_queue_id bigint)
returns void
language sql
set search_path = pg_catalog, pg_temp
as $$
  delete from trunkline.queue_moves as move where move.queue_id = p_queue_id and move.closed_at is not null
$$;

create or replace function trunkline._end_detour(
  p_after_id bigint,
  p_limit integer,
  p_now timestamptz default null,
  out detour_id bigint,
  out brought integer
)
language plpgsql
set search_path = pg_catalog, pg_temp
as $$
begin
  detour_id := (select min(id) from trunkline.queues where forwards_to = '' and id > p_after_id);
  brought := trunkline._drain_detour(detour_id, p_limit, p_now);
end
$$;
