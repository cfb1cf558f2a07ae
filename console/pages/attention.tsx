import type { QueueList } from '../../src/admin/console/shapes.ts';
import { useFilters } from '../addresses.ts';
import { plural } from '../format.ts';
import { causeOf } from '../problems.ts';

/** The most urgent problem of each of the first few queues that have one. */
export function Attention({ list: { mostUrgent, totals } }: { list: QueueList }) {
  const { setFilters } = useFilters();
  if (mostUrgent.length === 0) {
    return null;
  }
  return (
    <section class="attention" aria-labelledby="attention">
      <h2 id="attention">Needs attention</h2>
      <ul class="findings">
        {mostUrgent.flatMap((queue) =>
          queue.problems.slice(0, 1).map(({ problem, severity, detail }) => {
            const { href, label } = causeOf(queue, problem);
            return (
              <li key={queue.name} data-severity={severity}>
                <p>
                  <b>{queue.name}:</b> {detail}
                </p>
                <a href={href}>{label}</a>
              </li>
            );
          }),
        )}
      </ul>
      {totals.queuesWithProblems > mostUrgent.length && (
        <button type="button" onClick={() => setFilters({ show: 'problems', page: undefined })}>
          Show all {plural(totals.queuesWithProblems, 'queue')} with problems
        </button>
      )}
    </section>
  );
}
