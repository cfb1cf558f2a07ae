import { type Client, Pool } from 'pg';
import { Trunkline, Worker } from '../../src/client/index.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import { truncateMessages } from '../harness/truncate-messages.ts';
import { enqueueBatch } from '../library/adapter.ts';
import type { Library, Setup } from './program.ts';

export async function open(client: Client, url: string, delayedUrl: string): Promise<Library> {
  const trunkline = new Trunkline(new Pool({ connectionString: delayedUrl, idleTimeoutMillis: 0 }));
  let backlogs = 0;

  function defineJobs(handle: () => Promise<void>, setup: Setup) {
    const { kinds = 1, attempts, limits, concurrency } = setup;
    const options = {
      ...(attempts && { attempts }),
      ...(limits && { limits }),
      ...(kinds === 1 && { concurrency }),
      ...(setup.fails && { backoff: () => 3_600 }),
      ...(setup.isTransactional ? { transactionalHandler: handle } : { handler: handle }),
    };
    return Array.from({ length: kinds }, (_, kind) =>
      trunkline.defineJob<object>(`backlog-${backlogs}-${kind}`, options),
    );
  }

  /** Fails every job once, and sends so many new ones behind each. */
  async function turnIntoRetries(queueName: string, followers: number): Promise<void> {
    const handles: string[] = [];
    for (let received = 1; received > 0;) {
      const { rows } = await client.query(
        'select receipt_handle from trunkline.receive_message($1::text, 1000, 600)',
        [queueName],
      );
      received = rows.length;
      handles.push(...rows.map((row) => row.receipt_handle));
    }
    await client.query(
      `select trunkline.fail_message($1::text, handle, 'The service is down.', 0), (
        select count(*)
        from generate_series(1, $3::int) as id, trunkline.send_message($1::text, json_build_object('id', id, 'after', handle)::text)
      )
      from unnest($2::text[]) as handle`,
      [queueName, handles, followers],
    );
  }

  return {
    table: 'trunkline.messages',
    unfinished: ({ fails }) => (fails ? 'last_error is null' : 'true'),
    async fill(payloads, setup) {
      const { retryEvery, groups } = setup;
      backlogs += 1;
      const jobs = defineJobs(async () => {}, setup);
      await truncateMessages(client);
      await applyQueues(url, { jobs });
      for (const [kind, job] of jobs.entries()) {
        const entries = payloads
          .map((value, id) => ({ value, ...(groups && { messageGroupId: `${id % groups}` }) }))
          .filter((_, id) => id % (retryEvery ?? jobs.length) === kind);
        while (entries.length > 0) {
          await job.sendEach(entries.splice(0, enqueueBatch), client);
        }
        if (retryEvery !== undefined) {
          await turnIntoRetries(job.name, retryEvery - 1);
        }
      }
    },
    async work(handle, setup) {
      const concurrency = setup.kinds && setup.concurrency;
      const worker = new Worker(defineJobs(handle, setup), { concurrency });
      if (setup.fails) {
        worker.on('failed', () => {});
      }
      worker.start();
      return () => worker.stop();
    },
  };
}
