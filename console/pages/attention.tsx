import type { Schedule, ScheduleList } from '../../src/admin/console/schedule-shapes.ts';
import type { QueueList, QueueSummary } from '../../src/admin/console/shapes.ts';
import { failingSchedulesAddress, useFilters } from '../addresses.ts';
import { plural } from '../format.ts';
import { useLive } from '../live.ts';
import { causeOf } from '../problems.ts';

const pauseMs = 10_000;

/** The queues with the longest-standing problems, failing schedules, and then queues that have only notices. */
export function Attention({ list: { mostUrgent, totals } }: { list: QueueList }) {
  const { setFilters } = useFilters();
  const { data: failing } = useLive<ScheduleList>('schedules?kind=failing&limit=3', pauseMs);
  // The failures have a table of their own, and a mark in the row of each queue.
  const urgent = mostUrgent.filter(({ problems: [first] }) => first?.problem !== 'dead_letters');
  if (urgent.length === 0 && !failing?.schedules.length) {
    return null;
  }
  return (
    <section class="attention" aria-labelledby="attention">
      <h2 id="attention">Needs attention</h2>
      <ul class="findings">
        {urgent.map((queue) => queueItem(queue, 'problem'))}
        {failing?.schedules.map(scheduleItem)}
        {urgent.map((queue) => queueItem(queue, 'notice'))}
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
  const [first] = queue.problems;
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
