import { isTenantPause, listIncidents } from '../../src/admin/console/queues/queue-selection.ts';
import type { Schedule, ScheduleList } from '../../src/admin/console/schedules/schedule-shapes.ts';
import type { QueueList, QueueSummary } from '../../src/admin/console/shapes.ts';
import { failingSchedulesAddress, tenantsAddress, useFilters } from '../addresses.ts';
import { plural } from '../format.ts';
import { useLive } from '../live.ts';
import { causeOf } from '../problems.ts';

const pauseMs = 10_000;

/** The queues with the longest-standing problems, failing schedules, queues that have only notices, and paused tenants. */
export function Attention({ list: { queues, mostUrgent, totals } }: { list: QueueList }) {
  const { setFilters } = useFilters();
  const { data: failing } = useLive<ScheduleList>('schedules?kind=failing&limit=3', pauseMs);
  // The failures have a table of their own, and a mark in the row of each queue.
  const urgent = mostUrgent.filter((queue) => listIncidents(queue).length > 0);
  const hasPausedTenants = [...mostUrgent, ...queues].some((queue) =>
    queue.problems.some((row) => isTenantPause(row, queue)),
  );
  if (urgent.length === 0 && !hasPausedTenants && !failing?.schedules.length) {
    return null;
  }
  return (
    <section class="attention" aria-labelledby="attention">
      <h2 id="attention">Needs attention</h2>
      <ul class="findings">
        {urgent.map((queue) => queueItem(queue, 'problem'))}
        {failing?.schedules.map(scheduleItem)}
        {urgent.map((queue) => queueItem(queue, 'notice'))}
        {hasPausedTenants && (
          <li data-severity="notice">
            <p>At least one tenant has been paused for more than five minutes.</p>
            <a href={tenantsAddress()}>Show the paused tenants</a>
          </li>
        )}
      </ul>
      <div class="row">
        {totals.queuesWithProblems > mostUrgent.length && (
          <button type="button" onClick={() => setFilters({ show: 'problems', page: undefined })}>
            Show all {plural(totals.queuesWithProblems, 'queue')} with problems
          </button>
        )}
        {failing?.hasMore && (
          <a class="button" href={failingSchedulesAddress()}>
            Show all failing schedules
          </a>
        )}
      </div>
    </section>
  );
}

/** Returns the most urgent row of a queue, if it has the given severity. */
function queueItem(queue: QueueSummary, severity: 'problem' | 'notice') {
  const [first] = listIncidents(queue);
  if (first?.severity !== severity) {
    return null;
  }
  const { href, label } = causeOf(queue, first.problem);
  return (
    <li key={queue.name} data-severity={severity}>
      <p>
        <b>{queue.name}:</b> {first.detail}
      </p>
      <a href={href}>{label}</a>
    </li>
  );
}

function scheduleItem({ database, name, lastError }: Schedule) {
  return (
    <li key={`${database}/${name}`} data-severity="problem">
      <p>
        <b>{name}:</b> This schedule cannot send. {lastError}
      </p>
      <a href={failingSchedulesAddress(name)}>Show the schedule</a>
    </li>
  );
}
