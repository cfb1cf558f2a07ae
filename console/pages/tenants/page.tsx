import { useRef, useState } from 'preact/hooks';
import { isHashedKey } from '../../../src/admin/console/tenants/tenant-rules.ts';
import type {
  PausedTenant,
  PausedTenants,
  TenantQueues,
} from '../../../src/admin/console/tenants/tenant-shapes.ts';
import { queueAddress, useFilters } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import { formatCount, formatNames, formatTime } from '../../format.ts';
import { useLive } from '../../live.ts';
import { Pager, useOffset } from '../../parts/pager.tsx';
import { useShortcut } from '../../parts/shortcuts.tsx';
import { Empty, Failure, Loading } from '../../parts/states.tsx';
import { useTitle } from '../../parts/title.ts';
import { useEmptyTitle, useIsReadOnly } from '../../session.ts';
import { Backlogs } from './backlogs.tsx';
import { Outcome, useTenantTask } from './outcome.tsx';
import { describeRetention, PauseForm } from './pause-form.tsx';
import { ResumeDialog } from './resume-dialog.tsx';

const pauseMs = 5000;
const limit = 500;
/** The queues are paused one after another, so the ends of a single pause differ a little. */
const sameEndMs = 60_000;

export function TenantsPage() {
  useTitle('Tenants');
  const { filters, setFilters } = useFilters();
  const { search = '' } = filters;
  const offset = useOffset(limit);
  const { data, error } = useLive<PausedTenants>(
    withQuery('tenants/paused', { search: search.trim(), offset, limit }),
    pauseMs,
  );
  const isReadOnly = useIsReadOnly();
  const pausable = useLive<TenantQueues>(isReadOnly ? undefined : 'tenants/queues', pauseMs);
  const emptyTitle = useEmptyTitle('paused tenants', 'No tenant is paused');
  const noMatchTitle = useEmptyTitle('matching tenants', 'No paused tenant matches');
  const task = useTenantTask();
  const [resumed, setResumed] = useState<PausedTenant>();
  const searchField = useRef<HTMLInputElement>(null);
  useShortcut('search', () => searchField.current?.focus());
  const canResume = !isReadOnly && data?.tenants.some(({ mayResume }) => mayResume);
  const failure = error ?? pausable.error;
  return (
    <>
      <div class="head">
        <h1>Tenants</h1>
        <p class="muted">
          A tenant is a message group. Pausing it holds only that group's messages.
        </p>
      </div>
      {failure && <Failure error={failure} />}
      {pausable.data && pausable.data.queues.length > 0 && (
        <PauseForm list={pausable.data} task={task} />
      )}
      <Outcome task={task} />
      <Backlogs />
      <div class="tools">
        <h2>Paused tenants</h2>
        <input
          ref={searchField}
          type="search"
          aria-label="Search paused tenants"
          placeholder="Search by name"
          maxLength={256}
          value={search}
          onInput={(event) => setFilters({ search: event.currentTarget.value, page: undefined })}
        />
        {data && <Pager pageSize={limit} count={data.tenants.length} hasMore={data.hasMore} />}
      </div>
      <Loading data={data} error={error} />
      {data?.tenants.length === 0 && offset === 0 && (
        <Empty title={search ? noMatchTitle : emptyTitle} />
      )}
      {data && data.tenants.length > 0 && (
        <table class="groups cards tenants">
          <thead>
            <tr>
              {['Tenant', 'Paused in', 'Since', 'Ends', ...(canResume ? ['Actions'] : [])].map(
                (column) => (
                  <th key={column} scope="col">
                    {column}
                  </th>
                ),
              )}
            </tr>
          </thead>
          <tbody>
            {data.tenants.map((tenant) => (
              <tr key={tenant.messageGroupId}>
                <TenantCells tenant={tenant} />
                {canResume && (
                  <td class="actions">
                    {tenant.mayResume && (
                      <button
                        type="button"
                        aria-label={`Resume ${tenant.name}`}
                        disabled={task.isRunning}
                        onClick={() => setResumed(tenant)}
                      >
                        Resume
                      </button>
                    )}
                  </td>
                )}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {resumed && (
        <ResumeDialog tenant={resumed} task={task} onClose={() => setResumed(undefined)} />
      )}
    </>
  );
}

function TenantCells({ tenant }: { tenant: PausedTenant }) {
  const { name, messageGroupId: group, queues, queueCount, expiringCount, pausedUntil } = tenant;
  const { firstEndsAt } = tenant;
  const endsEarlier =
    firstEndsAt !== null &&
    (pausedUntil === null || Date.parse(pausedUntil) - Date.parse(firstEndsAt) > sameEndMs);
  const expiring = queues.filter(({ isExpiring }) => isExpiring).map(describeRetention);
  return (
    <>
      <th scope="row">
        {name}
        {isHashedKey(name) && (
          <small class="muted">This may be a hashed key. Search for a key to find its row.</small>
        )}
      </th>
      <td data-label="Paused in" class="wide">
        <div class="names">
          {queues.map((queue) => (
            <a key={queue.name} href={queueAddress(queue.name, 'messages', { group })}>
              {queue.name}
            </a>
          ))}
          {queueCount > queues.length && `and ${formatCount(queueCount - queues.length)} more`}
        </div>
        {expiringCount > 0 && (
          <small class="dead">
            Retention can expire held messages in {formatNames(expiring, expiringCount)}.
          </small>
        )}
      </td>
      <td data-label="Since">
        <time dateTime={tenant.pausedAt}>{formatTime(tenant.pausedAt)}</time>
        <small>by {tenant.pausedBy}</small>
      </td>
      <td data-label="Ends">
        {pausedUntil === null ? (
          'When resumed'
        ) : (
          <time dateTime={pausedUntil}>{formatTime(pausedUntil)}</time>
        )}
        {endsEarlier && (
          <small>
            In some queues as early as <time dateTime={firstEndsAt}>{formatTime(firstEndsAt)}</time>
          </small>
        )}
      </td>
    </>
  );
}
