-- A lane names the index that it reads. docs/internals/receiving.md explains lanes.
--
-- Naming trunkline.queues makes the migrator lock it, so that no receive is running when the claim's functions change.

-- Each value stands for the index messages_<value>_idx.
create type trunkline.lane_index as enum ('visible_at', 'precedence', 'preferred', 'limited');

alter type trunkline.lane add attribute index trunkline.lane_index;
