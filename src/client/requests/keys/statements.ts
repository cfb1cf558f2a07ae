import { TrunklineError } from '../../../core/errors/error.ts';
import { priorityAttribute } from '../../../core/messages/priority.ts';
import { requireFinite } from '../../../core/number-range.ts';
import { hasOnlyXmlCharacters } from '../../../sqs/text.ts';
import { toSendParameters } from '../message-to-send.ts';
import type { MessageToSend } from '../requests.ts';
import { delaySql } from '../send-at.ts';
import type { KeyedMessageRequest, SendKeyedMessageRequest } from './requests.ts';

/** Marks the request of a job's send, whose key also addresses a message that waits for a retry. */
export const isJobKey: unique symbol = Symbol('trunkline.isJob');

/** Returns the null attributes that make a job's send keep the fields that it does not name. */
export function keptFieldsOf({
  priority,
  messageGroupId,
}: Pick<MessageToSend, 'priority' | 'messageGroupId'>): Record<string, null> {
  return {
    ...(priority === undefined && { [priorityAttribute]: null }),
    ...((messageGroupId ?? undefined) === undefined && { 'Trunkline.MessageGroupId': null }),
  };
}

const send = (delay: string, isJob = false): string => `
select json_build_object('messageId', message_id, 'outcome', outcome)::text as result
from trunkline.${isJob ? '_send_keyed_job' : 'send_keyed_message'}(
  queue_name => $1::text,
  message_key => $2::text,
  message_body => $3::text,
  delay_seconds => ${delay},
  message_attributes => ${isJob ? `($8::text::jsonb -> 2) || coalesce($5::text::jsonb, '{}')` : '$5::text::jsonb'},
  message_group_id => $6::text::json ->> 0,
  trace_header => $7::text::json ->> 0,${isJob ? '' : '\n  on_conflict => $8::text::json ->> 0,'}
  max_delay_seconds => ceil(($8::text::json ->> 1)::numeric)::bigint
)`;

/** These follow the rules of the library's other statements, and take at most eight parameters. */
export const keyStatements = {
  send: send('($4::text::json ->> 0)::numeric::bigint'),

  sendAt: send(delaySql('($4::text::json -> 0)')),

  sendJob: send(delaySql('($4::text::json -> 0)'), true),

  findJob: `select coalesce(to_json(trunkline._find_keyed_job($1::text, $2::text)), 'null')::text as result`,

  cancel: `
select to_json(trunkline.cancel_keyed_message(queue_name => $1::text, message_key => $2::text))::text as result`,

  cancelJob: 'select to_json(trunkline._cancel_keyed_job($1::text, $2::text))::text as result',

  findGroup: 'select trunkline._find_key_group($1::text, $2::text)::text as result',
};

export function toKeyParameters({ queueName, messageKey }: KeyedMessageRequest): unknown[] {
  // PostgreSQL rejects a NUL, and a driver would turn different unpaired surrogates into the same key.
  if (!hasOnlyXmlCharacters(messageKey)) {
    throw new TrunklineError(
      'InvalidParameterValue',
      'The message key has characters that are not allowed.',
    );
  }
  return [queueName, messageKey];
}

export function toKeyedSendParameters(
  request: Omit<SendKeyedMessageRequest, keyof MessageToSend>,
  message: MessageToSend,
  keptFields?: Record<string, null>,
): unknown[] {
  const { onConflict, maxDelaySeconds } = request;
  const [body, delay, attributes, group, , trace] = toSendParameters([message]);
  if (maxDelaySeconds !== undefined) {
    requireFinite('maxDelaySeconds', maxDelaySeconds);
  }
  const options = [onConflict, maxDelaySeconds, keptFields];
  return [...toKeyParameters(request), body, delay, attributes, group, trace, options];
}
