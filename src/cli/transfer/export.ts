import type { Pool } from 'pg';
import type { Argv } from 'yargs';
import { exportMessages } from '../../postgres/stores/export-messages.ts';
import type { NamedQueue } from '../../postgres/stores/named-queue.ts';
import { queueName } from '../arguments/options.ts';
import { withDatabases } from '../command-database.ts';
import { host } from '../terminal/host.ts';
import { clearProgress, remark, showProgress } from '../terminal/output.ts';
import { flushOutput, writeOutput } from '../terminal/standard-output.ts';

/** The command that writes the messages of a queue as text, for `import`. */
export function exportCommand(parser: Argv<{ json: boolean }>) {
  return parser.command(
    'export <queue>',
    'Print all messages of a queue, one on each line in JSON, for import',
    (options) => options.positional('queue', queueName),
    ({ queue }) =>
      withDatabases({ queue, onlyReads: true }, async ({ pool }) => {
        const total = await countMessages(pool, queue);
        const { rows } = await pool.query<NamedQueue>(
          `select id, account_id as "accountId", name from trunkline._find_queue($1, 'peek')`,
          [queue],
        );
        let count = 0;
        for await (const lines of exportMessages(pool, rows[0])) {
          writeOutput(lines.map((line) => `${line}\n`).join(''));
          await flushOutput();
          count += lines.length;
          // It would stand between the messages.
          if (!host().stdout.isTTY) {
            showProgress(`${count} of ${total}`, count / total);
          }
        }
        clearProgress();
        remark(`Messages exported: ${count}.`);
      }),
  );
}

/** Raises the error when there is no such queue. */
async function countMessages(pool: Pool, queue: string): Promise<number> {
  const { rows } = await pool.query<{ count: number }>(
    `select sum(value::bigint)::double precision as count
    from jsonb_each_text(trunkline.get_queue_attributes($1))
    where starts_with(key, 'ApproximateNumberOfMessages')`,
    [queue],
  );
  return rows[0]?.count ?? 0;
}
