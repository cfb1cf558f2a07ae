import type { TenantBacklogs } from '../../../src/admin/console/tenants/tenant-shapes.ts';
import { queueAddress } from '../../addresses.ts';
import { formatCount, formatDuration, plural } from '../../format.ts';
import { useLive } from '../../live.ts';
import { CutShort } from '../../parts/cut-short.tsx';
import { Failure, Loading } from '../../parts/states.tsx';
import { useEmptyTitle } from '../../session.ts';

/** Counting the groups of a large queue is costly. */
const pauseMs = 15_000;

export function Backlogs() {
  const { data, error } = useLive<TenantBacklogs>('tenants/backlogs', pauseMs);
  const emptyTitle = useEmptyTitle('backlogs', 'No tenant has queued messages');
  return (
    <section class="backlogs" aria-labelledby="backlogs">
      <h2 id="backlogs">Largest backlogs</h2>
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      {data?.tenants.length === 0 && <p class="muted">{emptyTitle}.</p>}
      {data && data.tenants.length > 0 && (
        <table class="groups cards tenants">
          <thead>
            <tr>
              {['Tenant', 'Waiting in', 'Queued', 'Longest wait'].map((column) => (
                <th key={column} scope="col">
                  {column}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {data.tenants.map(({ messageGroupId: group, queues, ...tenant }) => (
              <tr key={group}>
                <th scope="row">{tenant.name}</th>
                <td data-label="Waiting in" class="wide">
                  <div class="names">
                    {queues.map(({ name, visible }) => (
                      <span key={name}>
                        <a href={queueAddress(name, 'messages', { group })}>{name}</a>{' '}
                        {queues.length > 1 && <span class="muted">{formatCount(visible)}</span>}
                      </span>
                    ))}
                  </div>
                </td>
                <td data-label="Queued">
                  {tenant.isEstimate && '≈'}
                  {formatCount(tenant.visible)}
                </td>
                <td data-label="Longest wait">{formatDuration(tenant.oldestVisibleSeconds)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {data && <CutShort list={{ rows: data.tenants, hasMore: data.hasMore }} of="tenants" />}
      {data?.tenants.some(({ isEstimate }) => isEstimate) && (
        <p class="muted footnote">Counts marked ≈ are estimated from a sample of a large queue.</p>
      )}
      {data && data.uncountedQueues > 0 && (
        <p class="muted footnote">
          Not counted: {plural(data.uncountedQueues, 'other queue')} with queued messages. A queue's
          own page lists its groups.
        </p>
      )}
    </section>
  );
}
