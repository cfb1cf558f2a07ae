-- The highest number of visible messages in the hour's samples. It is null in rows from before version 0.19.0.
alter table trunkline.hourly_statistics add column peak_visible bigint;
