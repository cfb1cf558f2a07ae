import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { describeChange } from '../../../src/admin/declared-queues/apply.ts';
import { applyQueuesFile } from '../../../src/admin/declared-queues/apply-queues-file.ts';
import { readConfig } from '../../../src/config/config.ts';
import { resolveConfig } from '../../../src/postgres/stores/resolve-config.ts';

/** Applies a queues file with this text, and returns what a server would log. */
export async function applyText(
  text: string,
  environment: Record<string, string>,
  isDryRun = false,
): Promise<string[]> {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const path = join(directory, 'queues.yaml');
  await writeFile(path, text);
  const given = readConfig(environment);
  const url = given.databaseUrl ?? '';
  const logged: string[] = [];
  const changes = await applyQueuesFile(path, await resolveConfig(given, url), url, {
    isDryRun,
    log: (line) => logged.push(line),
  });
  return [...logged, ...changes.map(describeChange)];
}
