/** The values of `queue_problems.problem`, the most urgent first. The console's pages share this file. */
export const problemNames = [
  'failing',
  'expiring',
  'unattended',
  'stuck_group',
  'behind',
  'maintenance_overdue',
  'dead_letters',
  'paused',
  'limited',
] as const;

export type ProblemName = (typeof problemNames)[number];
