import type { Pool } from 'pg';
import type { Argv } from 'yargs';
import { Trunkline } from '../../client/trunkline/trunkline.ts';
import { escapeControls } from '../../config/terminal-text.ts';
import type { MessageStatus } from '../../core/messages/message-status.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { report, table } from '../terminal/output.ts';

const explanations: Partial<Record<MessageStatus['state'], string>> = {
  gone: 'The message is not in this queue, its dead-letter queue or an archive. It was deleted, purged, redriven with a new ID or to another queue, or has expired, or it was never sent here.',
  other_database: 'The message is not stored in this database, but may be in another.',
};

export function statusCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'status <queue> <message-id>',
    'Show what has become of a message',
    (options) =>
      options.positional('queue', queueName).positional('message-id', {
        type: 'string',
        demandOption: true,
        describe: 'The ID that the send returned',
      }),
    ({ queue, messageId, json }) =>
      withDatabases({ queue, onlyReads: true }, async ({ pool }) => {
        const status = await new Trunkline(pool).messageStatus({ queueName: queue, messageId });
        const jobReport = await readJobReport(pool, queue, messageId, status);
        const fields = Object.entries(status).map(([name, value]) => [name, value ?? null]);
        const data = { ...Object.fromEntries(fields), ...jobReport };
        report(json, data, describeStatus(status, jobReport));
      }),
  );
}

/** Both are JSON text. */
interface JobReport {
  result?: string;
  progress?: string;
}

async function readJobReport(
  pool: Pool,
  queue: string,
  messageId: string,
  { phase }: MessageStatus,
): Promise<JobReport> {
  if (phase !== 'done' && phase !== 'running') {
    return {};
  }
  // The phase chooses the member, because the job may have moved on since its status was read.
  const name = phase === 'done' ? 'result' : 'progress';
  const { rows } = await pool.query<{ text: string | null }>(
    `select job ->> $3 as text
    from trunkline._find_jobs($1, array[$2::uuid], p_is_wait => false, p_needs_result => false) as job`,
    [queue, messageId, name],
  );
  const text = rows[0]?.text;
  return text ? { [name]: text } : {};
}

function describeStatus(status: MessageStatus, { result, progress }: JobReport): string {
  const facts = {
    State: status.retryAt ? 'retrying' : status.state.replace('_', ' '),
    'Dead-letter queue': status.deadLetterQueueName,
    Receives: status.receiveCount,
    'Total attempts': unlessSame(status.totalAttempts, status.receiveCount),
    'First sent': unlessSame(status.firstSentAt?.toISOString(), status.sentAt?.toISOString()),
    Sent: status.sentAt?.toISOString(),
    'Visible from': status.state === 'delayed' ? status.visibleAt?.toISOString() : undefined,
    'First received': status.firstReceivedAt?.toISOString(),
    'Last received': status.receivedAt?.toISOString(),
    'Next attempt': status.retryAt?.toISOString(),
    'Dead-lettered': status.deadLetteredAt?.toISOString(),
    Archived: status.archivedAt?.toISOString(),
    Progress: progress && escapeControls(progress),
    Result: result && escapeControls(result),
  };
  const lines = Object.entries(facts)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}: ${value}`);
  const errors = (status.errors ?? []).map(({ attempt, at, error }) => [
    String(attempt ?? '-'),
    at?.toISOString() ?? '-',
    error?.trimStart().split('\n', 1)[0] ?? '-',
  ]);
  const details =
    errors.length > 0
      ? table(['attempt', 'failed at', 'error'], errors)
      : explanations[status.state];
  const stackTrace =
    status.stackTrace &&
    `Stack trace of the last error:\n${status.stackTrace.replace(/^/gm, '  ')}`;
  return [lines.join('\n'), details, stackTrace].filter(Boolean).join('\n\n');
}

/** A total is worth a line only if a retry has made it differ from the present figure. */
function unlessSame<Value>(total: Value, present: Value): Value | undefined {
  return total === present ? undefined : total;
}
