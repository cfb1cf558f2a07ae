-- Raises SQS's error for a number that is out of range. If the number exceeds a configurable limit, the error names the
-- setting: in the message or, where that must match AWS's exactly, in the hint. src/sqs/limit-advice.ts has the same rule.
create or replace function trunkline._raise_out_of_range(
  p_errcode text,
  p_message text,
  p_parameter text,
  p_value bigint,
  p_limit integer
)
returns void
language plpgsql
stable
set search_path = pg_catalog, pg_temp
as $$
declare
  v_reason constant text := case when p_parameter = 'DelaySeconds' then 'delay_out_of_range' else 'invalid_value' end;
  v_aws_limit integer;
  v_advice text;
begin
  select known.aws_limit, format('This limit (%s %s) %s.', p_limit, known.unit, known.source)
  into v_aws_limit, v_advice
  from (values
    ('DelaySeconds', 900,
      'seconds', 'depends on TRUNKLINE_DELAY_LIMIT_SECONDS and on the queue''s MessageRetentionPeriod, which must be longer than the delay'),
    ('VisibilityTimeout', 43200, 'seconds', 'is set by TRUNKLINE_VISIBILITY_TIMEOUT_LIMIT_SECONDS'),
    ('MessageRetentionPeriod', 1209600, 'seconds',
      case when p_limit < 315360000 then 'is set by TRUNKLINE_RETENTION_LIMIT_SECONDS' else 'cannot be raised' end),
    ('MaximumMessageSize', 1048576, 'bytes', 'is set by TRUNKLINE_MESSAGE_SIZE_LIMIT_BYTES'),
    ('MessageBody', 1048576,
      'bytes', 'is the queue''s MaximumMessageSize, which can be raised up to TRUNKLINE_MESSAGE_SIZE_LIMIT_BYTES')
  ) as known (parameter, aws_limit, unit, source)
  where known.parameter = p_parameter and p_value > p_limit;

  if v_advice is null then
    raise exception using errcode = p_errcode, constraint = v_reason, message = p_message;
  elsif p_limit <= v_aws_limit and (p_parameter = 'MessageBody' or p_value < greatest(1.5 * v_aws_limit, 3600)) then
    raise exception using errcode = p_errcode, constraint = v_reason, message = p_message, hint = v_advice;
  end if;
  raise exception using errcode = p_errcode, constraint = v_reason, message = rtrim(p_message, '.') || '. ' || v_advice;
end
$$;
