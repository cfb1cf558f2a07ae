-- Why and when a message last failed. The columns are null on the send path, where they take no space.
alter table trunkline.messages add column last_error text;
alter table trunkline.messages add column last_error_at timestamptz;
-- Also null for messages that were dead-lettered before this migration.
alter table trunkline.messages add column dead_lettered_at timestamptz;
