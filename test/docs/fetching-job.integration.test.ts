import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { stripTypeScriptTypes } from 'node:module';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import type { Job } from '../../src/client/index.ts';
import { applyQueues } from '../../src/entries/migrate/index.ts';
import { jobHarness } from '../client/jobs/job-harness.ts';
import { useDatabase } from '../support/database.ts';

const database = useDatabase();
const { trunkline, work } = jobHarness(database);

it("retries the guide's fetch after a 500", async () => {
  const guide = await readFile(new URL('../../docs/guides/background-jobs.md', import.meta.url));
  const [source = ''] = /^const ping = .*?^\}\);/ms.exec(String(guide)) ?? [];
  const define = new Function('trunkline', `${stripTypeScriptTypes(source)} return ping;`);
  const job: Job<{ url: string }> = define(trunkline);
  await applyQueues(database.url, { jobs: [job] });
  const statuses = [500, 200];
  await using server = createServer((_, response) =>
    response.writeHead(statuses.shift() ?? 404).end(),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const id = await job.send({ url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` });
  work([job]);
  await expect.poll(() => job.status(id)).toMatchObject({ phase: 'done', receiveCount: 2 });
});
