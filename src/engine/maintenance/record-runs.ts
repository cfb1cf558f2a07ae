import type { StatementRunner } from '../../postgres/statements/statement.ts';
import type { BackgroundService } from './maintenance.ts';
import type { WorkProbe } from './work-probe.ts';

/** Tells `doctor` and consumers that a server does the maintenance, as often as `_is_maintenance_due` expects. */
export function recordRunsServices(
  statements: StatementRunner,
  probe: WorkProbe,
): BackgroundService[] {
  const every = (seconds: number): BackgroundService => ({
    name: 'record maintenance',
    async runOnce() {
      await statements.run(
        'select trunkline._record_server_maintenance(make_interval(secs => $1))',
        [seconds - 1],
      );
      return seconds * 1_000;
    },
  });
  return [
    every(60),
    probe.gate(
      every(2),
      'is_in_use',
      'has_unfinished_receives',
      'has_move_tasks',
      'has_preference_scans',
    ),
  ];
}
