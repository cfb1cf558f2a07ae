create table if not exists public.orders (
  id integer generated always as identity primary key,
  email text not null,
  cents integer not null check (cents > 0),
  is_paid boolean not null default false
);

-- No unique key on order_id: the handler's transaction is what prevents a second invoice.
create table if not exists public.invoices (
  id integer generated always as identity primary key,
  order_id integer not null references public.orders
);

create table if not exists public.customers (
  email text primary key,
  paid_cents bigint not null
);
