import { expect, it, onTestFinished, vi } from 'vitest';
import { onlyDatabase } from '../../../src/config/database-settings.ts';
import { DatabaseRuntime } from '../../../src/engine/database-runtime.ts';
import { defaults } from '../../../src/sqs/defaults.ts';
import { useDatabase } from '../../support/database.ts';

const { pool } = useDatabase();

it('does not report stalled maintenance for an idle database', async () => {
  const runtime = new DatabaseRuntime(
    onlyDatabase,
    { requests: pool, polling: pool, maintenance: pool },
    { ...defaults, warn() {}, directUrl: undefined, directUrlSetting: 'DATABASE_URL' },
  );
  const later = performance.now() + 180_000;
  const clock = vi.spyOn(performance, 'now').mockReturnValue(later);
  onTestFinished(() => clock.mockRestore());
  expect(runtime.warnings()).toHaveLength(1);
  await runtime.open();
  // Closing waits for the first run of every service.
  await runtime.close();
  expect(runtime.warnings()).toEqual([]);
});
