import { delaySql } from '../send-at.ts';

/** What an entry of a job's batch has beyond a message. */
export interface JobKey {
  key: string;
  onConflict: 'keep' | 'replace' | undefined;
  maxDelaySeconds: number | undefined;
  keptFields: Record<string, null>;
}

/** Holds the {@link JobKey} of an entry. It is a symbol, so that `sendMessageBatch` gains no option. */
export const jobKey: unique symbol = Symbol('trunkline.jobKey');

export const sendJobs = `
select json_build_object('message_id', sent.message_id)::text as result
from trunkline._send_jobs(
  $1::text,
  string_to_array($2::text, chr(1)),
  array(select ${delaySql('delay')} from json_array_elements($3::text::json) as delay),
  string_to_array($4::text, chr(1), '')::jsonb[],
  array(select json_array_elements_text($5::text::json)),
  array(select json_array_elements_text($6::text::json)),
  array(select json_array_elements_text($7::text::json)),
  $8::text::jsonb
) with ordinality as sent (message_id, position)
order by sent.position`;
