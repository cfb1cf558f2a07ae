-- The installation in which role_id was read. A dump or a subscription can bring a row to a cluster with other OIDs, so
-- a missing OID means a dropped role only where the row was written.
alter table trunkline.initialized_roles add column recorded_in text;
