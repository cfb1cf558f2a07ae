import { join } from 'node:path';
import { expect } from 'vitest';
import { applyQueuesFile } from '../../src/admin/declared-queues/apply-queues-file.ts';
import { topicMetrics } from '../../src/admin/topics/topic-metrics.ts';
import { readConfig } from '../../src/config/config.ts';
import { StatementRunner } from '../../src/postgres/statements/statement.ts';
import { resolveConfig } from '../../src/postgres/stores/resolve-config.ts';
import type { Call } from '../admin/console/console-port.ts';
import type { TestDatabase } from '../support/database.ts';

/** Runs the statements behind declared topics and schedules, their console pages and the topics' metric. */
export async function exerciseTopicAdmin({ url, pool }: TestDatabase, call: Call): Promise<void> {
  const file = join(import.meta.dirname, 'exercised-topics.yaml');
  const config = await resolveConfig(readConfig({}), url);
  // Only the second run reads existing subscriptions.
  await applyQueuesFile(file, config, url, { log() {} });
  await applyQueuesFile(file, config, url, { log() {} });
  await call('topics');
  await call('topics/details?name=declared');
  await call('topics/test-filter', { body: { filterPolicy: '{}', message: 'a' } });
  await call('schedules');
  const fields = { name: 'made', topicName: 'declared', cron: '0 0 * * *', messageBody: 'a' };
  for (const [path, request] of [
    ['cron-times?cron=@daily', {}],
    ['create', { body: fields }],
    ['fields?name=made', {}],
    ['update', { body: fields }],
  ] as const) {
    expect((await call(`schedules/${path}`, request)).status).toBe(200);
  }
  for (const action of ['pause', 'resume', 'send', 'delete']) {
    expect((await call(`schedules/${action}`, { body: { name: 'declared' } })).status).toBe(200);
  }
  await topicMetrics(new StatementRunner(pool), 1)();
}
