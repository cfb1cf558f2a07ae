import type { Pool } from 'pg';

/** Stores JSON as the progress of an attempt, without a worker. */
export async function storeProgress(
  pool: Pool,
  queueName: string,
  receiptHandle: string,
  progress: string,
): Promise<void> {
  const reports = JSON.stringify({ [receiptHandle]: progress });
  await pool.query('select trunkline._store_job_progress($1, $2)', [queueName, reports]);
}

/** Completes a job with JSON as its result, without a worker. */
export async function finishWithResult(
  pool: Pool,
  queueName: string,
  receiptHandle: string,
  result: string,
): Promise<void> {
  await pool.query('select trunkline.delete_message($1, $2)', [queueName, receiptHandle]);
  await pool.query(
    'update trunkline.archive_entries set result = $2 where id = trunkline._receipt_message_id($1)',
    [receiptHandle, result],
  );
}
