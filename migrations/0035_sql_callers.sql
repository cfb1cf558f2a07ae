-- The argument types of the overloads in functions/public/fractional_seconds.sql, which explains why they are domains.
create domain trunkline.seconds as double precision;
create domain trunkline.queue_name as text;

-- Operators without a server change the settings with an update, which must not store what no server could use. The
-- constraints are not validated, so that a value that was stored earlier cannot stop the upgrade.
alter table trunkline.settings
  add constraint account_id_has_12_digits check (account_id ~ '^[0-9]{12}$') not valid,
  add constraint region_is_a_region_name check (region ~ '^[a-z0-9-]+$') not valid,
  add constraint purge_cooldown_is_0_to_60 check (purge_cooldown_seconds between 0 and 60) not valid,
  add constraint in_flight_limits_are_1_to_1000000000 check (
    in_flight_limit_standard between 1 and 1000000000 and in_flight_limit_fifo between 1 and 1000000000
  ) not valid,
  add constraint delay_limit_is_0_to_31536000 check (delay_limit_seconds between 0 and 31536000) not valid,
  add constraint visibility_timeout_limit_is_0_to_31536000 check (
    visibility_timeout_limit_seconds between 0 and 31536000
  ) not valid,
  add constraint message_size_limit_is_1024_to_8388608 check (
    message_size_limit_bytes between 1024 and 8388608
  ) not valid,
  add constraint retention_limit_is_60_to_315360000 check (retention_limit_seconds between 60 and 315360000) not valid;
