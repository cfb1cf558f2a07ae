-- The OID that the role had when it was last known to be the grant's own. It spares a send the search for a dropped
-- role in initialized_roles. The name still decides who has the grant.
alter table trunkline.queue_grants add column role_id oid;
