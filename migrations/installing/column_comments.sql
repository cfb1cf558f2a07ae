-- Describes the columns of the central tables, for psql and for docs/internals/tables.sql.
--
-- A numbered migration would lock these tables exclusively, and could never be reworded. The lock of a comment does not
-- conflict with reads or writes, but it does with a vacuum. Requests may be waiting for the rest of the upgrade, so a
-- table that is being vacuumed keeps its old comments until the next one.
do $$
declare
  v_table regclass;
  v_statements text;
begin
  for v_table, v_statements in
    select attrelid, string_agg(format('comment on column %s.%I is %L', attrelid::regclass, attname, meaning), ';')
    from (values
      ('queues', 'id', 'Identifies the current contents of the queue. A purge assigns a new ID.'),
      ('queues', 'account_id', 'The owning account. Together with the name, it identifies the queue.'),
      ('queues', 'name', 'The name, which is unique in its account.'),
      ('queues', 'is_fifo', 'Whether this is a FIFO queue.'),
      ('queues', 'created_at', 'When the queue was created.'),
      ('queues', 'modified_at', 'When its attributes were last set.'),
      ('queues', 'purged_at', 'When it was last purged, if ever.'),
      ('queues', 'visibility_timeout_seconds', 'How long a receive hides a message, unless it sets its own timeout.'),
      ('queues', 'delay_seconds', 'How long a new message is hidden, unless its send sets a delay.'),
      ('queues', 'maximum_message_size_bytes', 'The size limit for a body together with its attributes.'),
      ('queues', 'message_retention_seconds', 'How long after its sent_at a message expires.'),
      ('queues', 'receive_wait_seconds', 'How long a long poll waits, unless the receive sets its own time.'),
      ('queues', 'content_based_deduplication', 'Whether a deduplication ID defaults to the SHA-256 hash of the body.'),
      ('queues', 'deduplication_scope', 'Where a deduplication ID applies: queue or messageGroup.'),
      ('queues', 'fifo_throughput_limit', 'The attribute FifoThroughputLimit, which is stored but limits nothing.'),
      ('queues', 'policy', 'The access policy, as JSON.'),
      ('queues', 'dead_letter_target_arn', 'The ARN of the dead-letter queue, if there is one.'),
      ('queues', 'max_receive_count', 'How many attempts a message gets before it moves to the dead-letter queue.'),
      ('queues', 'redrive_allow_policy', 'Which queues may use this one as their dead-letter queue, as JSON.'),
      ('queues', 'kms_master_key_id', 'The attribute KmsMasterKeyId, which is stored but encrypts nothing.'),
      ('queues', 'kms_data_key_reuse_seconds', 'The attribute KmsDataKeyReusePeriodSeconds, which has no effect.'),
      ('queues', 'is_sse_managed', 'The attribute SqsManagedSseEnabled, which is stored but encrypts nothing.'),
      ('queues', 'tags', 'The tags, as an object of strings.'),
      ('queues', 'receipt_key', 'The secret that signs receipt handles, so that they cannot be forged.'),
      ('queues', 'has_noisy_groups', 'Whether sends and receives need to read noisy_groups.'),
      ('queues', 'has_changed_deduplication_scope',
        'Whether sends must also look for deduplication IDs of the other scope.'),
      ('queues', 'forwards_to',
        'The database that messages are forwarded to. Null if the queue is here, empty if a detour is ending.'),
      ('queues', 'moves_from', 'The database from which the queue is moving here, if any.'),
      ('queues', 'moves_to', 'The database to which the queue has begun to move, if any.'),
      ('queues', 'detour_id', 'The forwarding queue that holds local sends while this FIFO queue is moving here.'),
      ('queues', 'home_columns', 'For a forwarding queue, the columns of the real queue as they were last copied.'),
      ('queues', 'previous_home', 'The database that has handed the queue over.'),
      ('queues', 'cleared_at',
        'When the queue was created or purged. Older forwarded messages are discarded on arrival.'),
      ('queues', 'is_relay',
        'Whether this is a forwarding queue of 0.1.0, which relays transfers from third databases.'),
      ('queues', 'relayed_until_id', 'Once relaying has stopped, all relayed messages have smaller IDs than this.'),
      ('queues', 'paused_at', 'When the queue was paused. Null unless it is paused.'),
      ('queues', 'paused_by', 'Who paused the queue. Null unless it is paused.'),
      ('queues', 'archive_id',
        'Identifies its rows in archive_entries, across purges and moves. Null without an archive.'),
      ('queues', 'archive_retention_seconds', 'How long the archive keeps a message. Null without an archive.'),
      ('queues', 'max_in_flight', 'How many messages consumers may hold at once. Null means no limit.'),
      ('queues', 'max_per_second', 'How many messages may be received per second. Null means no limit.'),
      ('queues', 'limits_version', 'Increases with every change of the limits.'),
      ('queues', 'counted_since_version',
        'The limits_version at which max_in_flight was last turned on. Earlier counts are void.'),
      ('queues', 'declared_limits',
        'What a queues file or a job last declared. The key archiveRetentionSeconds marks a job.'),
      ('queues', 'max_in_flight_per_group',
        'How many messages of one group consumers may hold at once. Null means no limit.'),
      ('queues', 'is_retention_raised', 'True if a pause has raised the retention from four days, and otherwise null.'),
      ('queues', 'has_group_pauses', 'True if receives need to read group_pauses, and otherwise null.'),

      ('messages', 'queue_id', 'The ID in queues. After a purge, rows keep the old ID until maintenance deletes them.'),
      ('messages', 'id',
        'Identifies the row in receipt handles. In a FIFO queue, it also gives the order and the sequence number.'),
      ('messages', 'visible_at',
        'When the message can next be received. A delay, receive, heartbeat or backoff sets it.'),
      ('messages', 'sent_at', 'When the message was sent, or its retention period was restarted.'),
      ('messages', 'received_at',
        'When it was last received. A hidden message is delayed if this is null, and otherwise in flight.'),
      ('messages', 'first_received_at', 'When it was first received.'),
      ('messages', 'receive_count', 'How many attempts it has used. A release gives one back.'),
      ('messages', 'receipt_nonce',
        'The secret in the latest receipt handle. A receive replaces it, and a failure or release clears it.'),
      ('messages', 'message_id', 'The MessageId that clients see.'),
      ('messages', 'sender_id', 'The SenderId that clients see.'),
      ('messages', 'group_id',
        'The message group: the unit of order in a FIFO queue, and the tenant in a standard queue.'),
      ('messages', 'deduplication_id',
        'The MessageDeduplicationId. It is set in FIFO queues, and null in standard queues.'),
      ('messages', 'trace_header', 'The trace context of the sender, which clients see as AWSTraceHeader.'),
      ('messages', 'dead_letter_source_arn', 'For a dead letter, the ARN of the queue that it came from.'),
      ('messages', 'attributes', 'The message attributes, by name.'),
      ('messages', 'body', 'The message body.'),
      ('messages', 'receive_count_on_arrival', 'The receive_count with which it entered its dead-letter queue.'),
      ('messages', 'is_preferred',
        'True if it is received first while its queue has noisy groups, and otherwise null.'),
      ('messages', 'last_error', 'The last recorded error or dead-letter reason.'),
      ('messages', 'last_error_at', 'When last_error was recorded.'),
      ('messages', 'dead_lettered_at', 'When it moved to its dead-letter queue.'),
      ('messages', 'message_key', 'The key with which it was sent, if any.'),
      ('messages', 'key_sent_at', 'When a job was last sent under its key. Null until it moves to another queue.'),
      ('messages', 'precedence',
        '1 or 2 for a priority, and 0 if a Consumer gave it back. Higher values are received first, and null last.'),
      ('messages', 'is_expedited',
        'True if it was expedited, so that a new delay of its FIFO queue does not hide it again.'),
      ('messages', 'earlier_sources', 'The queues that dead-lettered it before the one in dead_letter_source_arn did.'),
      ('messages', 'last_error_attempt', 'The receive_count at last_error_at.'),
      ('messages', 'earlier_errors', 'Up to four errors before last_error, oldest first.'),
      ('messages', 'slot',
        'The slot of its group that the latest receive took, or 0 for none. Null keeps it out of the index by group.'),
      ('messages', 'waited',
        'The seconds from being due to the first receive. Null if sent_at and first_received_at show them.'),
      ('messages', 'stack_trace', 'The stack trace of last_error.'),
      ('messages', 'inherited_due_at',
        'An earlier due time that still counts, such as that of a failed job that this one replaced.'),
      ('messages', 'original_sent_at', 'The first sent_at under this message ID. Null until sent_at is restarted.'),
      ('messages', 'earlier_attempts', 'The attempts before receive_count was last reset. Null until then.'),
      ('messages', 'interruptions',
        'How many deliveries in a row have timed out, not counting the latest. Null means none.'),
      ('messages', 'tentative_receives',
        'How many receives in a row were tentative. Null once a Consumer has recorded a start.'),
      ('messages', 'on_timeout',
        'What a Consumer has recorded for a timeout of this delivery: repeat, dead_letter or failed.'),

      ('deduplications', 'queue_id', 'The ID in queues, or a negative number for a FIFO topic.'),
      ('deduplications', 'deduplication_id', 'The MessageDeduplicationId of the first send.'),
      ('deduplications', 'scope', 'The message group, or an empty string if the ID applies to the whole queue.'),
      ('deduplications', 'message_id', 'The MessageId of the first send, which a duplicate returns.'),
      ('deduplications', 'id',
        'The ID in messages, from which a duplicate gets its sequence number. The message may be gone.'),
      ('deduplications', 'expires_at', 'Five minutes after the first send. From then on, the ID can be used again.')
    ) as described (table_name, column_name, meaning)
    join pg_attribute on attrelid = to_regclass('trunkline.' || table_name) and attname = column_name
    where col_description(attrelid, attnum) is distinct from meaning
    group by attrelid
  loop
    begin
      execute format('lock table %s in share update exclusive mode nowait', v_table);
      execute v_statements;
    exception when lock_not_available then
      continue;
    end;
  end loop;
end
$$;
