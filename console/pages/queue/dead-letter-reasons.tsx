import { useMemo } from 'preact/hooks';
import type { DeadLetterReasons } from '../../../src/admin/console/shapes.ts';
import { queueAddress } from '../../addresses.ts';
import { formatCount, formatTime, plural } from '../../format.ts';
import { useIsNarrow } from '../../parts/media.ts';
import { SearchProgress } from '../../parts/search.tsx';
import { Failure } from '../../parts/states.tsx';
import { useSteps } from '../../search.ts';

type Group = DeadLetterReasons['reasons'][number];

const maxShown = 50;

/** Opening the tab should not read a huge queue to its end. */
const stepsPerRun = 50;

function merge(steps: readonly DeadLetterReasons[]): Group[] {
  const groups = new Map<string, Group>();
  for (const group of steps.flatMap(({ reasons }) => reasons)) {
    const key = `${group.source} ${group.reason ?? ''}`;
    const known = groups.get(key) ?? { ...group, count: 0 };
    const [firstAt = '', , , lastAt = ''] = [
      known.firstAt,
      known.lastAt,
      group.firstAt,
      group.lastAt,
    ].sort();
    groups.set(key, { ...group, count: known.count + group.count, firstAt, lastAt });
  }
  return [...groups.values()].sort((a, b) => b.count - a.count);
}

interface ReasonsProps {
  name: string;
  total: number;
  /** Leaves out other sources. */
  onlyFrom?: string;
}

/** The contents of a dead-letter queue by source and reason. */
export function Reasons({ name, total, onlyFrom }: ReasonsProps) {
  const isNarrow = useIsNarrow();
  const search = useSteps<DeadLetterReasons>(
    `queues/${encodeURIComponent(name)}/dead-letter-reasons`,
    (steps) => steps.length >= stepsPerRun,
  );
  const groups = useMemo(
    () => merge(search.steps).filter(({ source }) => source === (onlyFrom ?? source)),
    [search.steps, onlyFrom],
  );
  if (search.status === 'done' && groups.length === 0) {
    return null;
  }
  const found = groups.reduce((sum, { count }) => sum + count, 0);
  return (
    <section class="reasons">
      <h2>Failure reasons in {name}</h2>
      {search.error && <Failure error={search.error} />}
      {search.status !== 'done' && <SearchProgress search={search} total={total} found={found} />}
      <div class="scroll">
        <table class="groups">
          <thead>
            <tr>
              <th scope="col">Reason</th>
              {!isNarrow && <th scope="col">Source</th>}
              <th scope="col" class="number">
                Messages
              </th>
              {!isNarrow && (
                <>
                  <th scope="col" class="number">
                    First
                  </th>
                  <th scope="col" class="number">
                    Last
                  </th>
                </>
              )}
            </tr>
          </thead>
          <tbody>
            {groups.slice(0, maxShown).map(({ source, reason, count, firstAt, lastAt }) => (
              <tr key={`${source} ${reason ?? ''}`}>
                <th scope="row">
                  <a href={queueAddress(name, 'messages', { source, reason: reason ?? '(none)' })}>
                    {reason ?? 'No error recorded'}
                  </a>
                  {isNarrow && (
                    <small>
                      From {source}, last on {formatTime(lastAt)}
                    </small>
                  )}
                </th>
                {!isNarrow && <td>{source}</td>}
                <td class="number">{formatCount(count)}</td>
                {!isNarrow && (
                  <>
                    <td class="number">{formatTime(firstAt)}</td>
                    <td class="number">{formatTime(lastAt)}</td>
                  </>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {groups.length > maxShown && (
        <p class="muted">And {plural(groups.length - maxShown, 'rarer reason')}.</p>
      )}
    </section>
  );
}
