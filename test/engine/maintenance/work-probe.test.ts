import { expect, it, onTestFinished, vi } from 'vitest';
import { CommitHorizonLag } from '../../../src/engine/maintenance/commit-horizon-lag.ts';
import { commitHorizonService } from '../../../src/engine/maintenance/services.ts';
import { WorkProbe } from '../../../src/engine/maintenance/work-probe.ts';
import { StatementRunner } from '../../../src/postgres/statements/statement.ts';
import { useDatabase } from '../../support/database.ts';

const database = useDatabase();

it('does not report stalled maintenance for an idle database', async () => {
  const statements = new StatementRunner(database.pool);
  const lag = new CommitHorizonLag(() => {});
  const service = commitHorizonService(statements, lag);
  const later = performance.now() + 180_000;
  const clock = vi.spyOn(performance, 'now').mockReturnValue(later);
  onTestFinished(() => clock.mockRestore());
  expect(lag.warnings()).toHaveLength(1);
  await new WorkProbe(statements).gate(service, 'is_in_use').runOnce();
  expect(lag.warnings()).toEqual([]);
});
