import { defaultAttempts } from '../jobs/names.ts';
import type { AnyJob } from '../jobs/types.ts';

/** What `_describe_job` returns. */
export interface MigratedJob {
  attempts: number | null;
  hasOnFailed: boolean;
  /** A limit is `unknown` if it was set before declarations were recorded. */
  limits: Readonly<Record<string, unknown>> | null;
  cron: string | null;
  timeZone: string | null;
  /** A setting of the database. */
  visibilityLimitSeconds: number;
}

/** The same as in `_cron_macro`, which a worker's role cannot call. */
const nicknames = new Map([
  ['@hourly', '0 * * * *'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@weekly', '0 0 * * 0'],
  ['@monthly', '0 0 1 * *'],
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
]);

/** Returns a phrase for each option that takes effect only through `migrate`, and has another value in the database. */
export function findDifferences({ '~job': job }: AnyJob, migrated: MigratedJob): string[] {
  const { attempts = defaultAttempts, limits, cron, timeZone } = job.options;
  const differences: string[] = [];
  function compare(
    option: string,
    there: unknown,
    here: unknown,
    normalize: (value: string) => unknown = String,
  ): void {
    const [stored, wanted] = [there, here].map((value) => String(value ?? 'not set'));
    if (normalize(stored as string) !== normalize(wanted as string)) {
      differences.push(`${option} is ${stored} there and ${wanted} here`);
    }
  }

  compare('attempts', migrated.attempts, attempts);
  for (const [name, limit] of Object.entries(limits ?? {})) {
    const declared = migrated.limits?.[name];
    // An omitted limit stays as it is, so it cannot differ.
    if (limit !== undefined && declared !== 'unknown') {
      compare(name, declared, limit === null ? null : Number(limit));
    }
  }
  compare('cron', migrated.cron, cron, normalizeCron);
  if (cron && migrated.cron) {
    compare('timeZone', migrated.timeZone, timeZone ?? 'UTC', (zone) => zone.toLowerCase());
  }
  compare('onFailed', migrated.hasOnFailed ? 'set' : null, job.hook && 'set');
  return differences;
}

function normalizeCron(cron: string): string {
  const text = cron.toLowerCase().replace(/\s*([()])\s*|\s+/g, (_, bracket = ' ') => bracket);
  return nicknames.get(text.trim()) ?? text.trim();
}
