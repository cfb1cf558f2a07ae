import { useRef, useState } from 'preact/hooks';
import type {
  Schedule,
  ScheduleList,
} from '../../../src/admin/console/schedules/schedule-shapes.ts';
import { queueAddress, topicAddress, useFilters } from '../../addresses.ts';
import { withQuery } from '../../api.ts';
import {
  formatDuration,
  formatTime,
  localZone,
  none,
  plural,
  secondsSince,
  secondsUntil,
} from '../../format.ts';
import { useLive } from '../../live.ts';
import { Pager, useOffset } from '../../parts/pager.tsx';
import { useSettled } from '../../parts/settled.ts';
import { useRowKeys, useShortcut } from '../../parts/shortcuts.tsx';
import { Empty, Failure, Loading } from '../../parts/states.tsx';
import { Switch } from '../../parts/switch.tsx';
import { useTitle } from '../../parts/title.ts';
import { useEmptyTitle, useIsReadOnly } from '../../session.ts';
import { ActionButtons, ActionDialog, type ChosenAction } from './actions.tsx';
import { ScheduleEditor, useTargetKinds } from './editor.tsx';
import { RunOutcome } from './last-run.tsx';

const pauseMs = 5000;
const limit = 200;
/** The API accepts no greater offset. */
const maxOffset = 10_000;
const kinds = { all: 'All', recurring: 'Recurring', failing: 'Cannot send' };
const columns = ['Name', 'Sends to', 'Repeats', 'Last run', 'Next run'];

export function SchedulesPage() {
  useTitle('Schedules');
  const emptyTitle = useEmptyTitle('schedules');
  const noMatchTitle = useEmptyTitle('matching schedules', 'No matching schedules');
  useRowKeys();
  const { filters, setFilters } = useFilters();
  const { prefix, search = '', kind = 'all' } = filters;
  const settled = useSettled(search.trim());
  const offset = useOffset(limit);
  const { data, error } = useLive<ScheduleList>(
    withQuery('schedules', { kind, prefix, search: settled, offset, limit }),
    pauseMs,
  );
  const [chosen, setChosen] = useState<ChosenAction>();
  const [edited, setEdited] = useState<{ schedule: Schedule | undefined }>();
  const [warnings, setWarnings] = useState<string[]>([]);
  const canCreate = Object.keys(useTargetKinds()).length > 0;
  const isReadOnly = useIsReadOnly();
  const canChange =
    !isReadOnly && data?.schedules.some(({ allowedTasks }) => allowedTasks.length > 0);
  const searchField = useRef<HTMLInputElement>(null);
  useShortcut('search', () => searchField.current?.focus());
  return (
    <>
      <div class="head">
        <h1>Schedules</h1>
        <p class="muted">Runs are shown in your time zone, {localZone}.</p>
        {canCreate && (
          <button type="button" class="primary" onClick={() => setEdited({ schedule: undefined })}>
            Create a schedule
          </button>
        )}
      </div>
      {warnings.length > 0 && (
        <div class="notice warning" role="alert">
          <div>
            {warnings.map((warning) => (
              <p key={warning}>{warning}</p>
            ))}
          </div>
          <button
            type="button"
            class="plain"
            aria-label="Dismiss the warning"
            onClick={() => setWarnings([])}
          >
            ✕
          </button>
        </div>
      )}
      <div class="tools">
        <input
          ref={searchField}
          type="search"
          aria-label="Search by name"
          placeholder="Any part of the name"
          maxLength={256}
          value={prefix ?? search}
          onInput={(event) =>
            setFilters({ search: event.currentTarget.value, prefix: undefined, page: undefined })
          }
        />
        <Switch
          label="Show"
          options={kinds}
          value={kind}
          onChange={(value) => setFilters({ kind: value, page: undefined })}
        />
        {data && (
          <Pager
            pageSize={limit}
            count={data.schedules.length}
            hasMore={data.hasMore && offset < maxOffset}
          />
        )}
      </div>
      {kind === 'failing' && (
        <p class="muted notice">
          A schedule that sends, but whose runs fail, shows that under “Last run” in the whole list.
        </p>
      )}
      {error && <Failure error={error} />}
      <Loading data={data} error={error} />
      {data && data.schedules.length > 0 && (
        <div class="scroll">
          <table class="groups cards">
            <thead>
              <tr>
                {[...columns, ...(canChange ? ['Actions'] : [])].map((column) => (
                  <th key={column} scope="col">
                    {column}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {data.schedules.map((schedule) => (
                <tr key={`${schedule.database}/${schedule.name}`}>
                  <ScheduleCells schedule={schedule} />
                  {canChange && (
                    <td class="actions">
                      <ActionButtons
                        schedule={schedule}
                        onChoose={setChosen}
                        onEdit={() => setEdited({ schedule })}
                      />
                    </td>
                  )}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      {data?.hasMore && (
        <p class="muted">
          There are more schedules. {offset < maxOffset ? 'Choose Next, or search' : 'Search'} by
          name.
        </p>
      )}
      {data?.schedules.length === 0 && offset === 0 && (
        <Empty title={prefix || search || kind !== 'all' ? noMatchTitle : emptyTitle}>
          <p>A schedule sends a message to a queue or topic at a set time, once or repeatedly.</p>
        </Empty>
      )}
      {edited && (
        <ScheduleEditor {...edited} onWarnings={setWarnings} onClose={() => setEdited(undefined)} />
      )}
      {chosen && <ActionDialog {...chosen} onClose={() => setChosen(undefined)} />}
    </>
  );
}

function ScheduleCells({ schedule }: { schedule: Schedule }) {
  const { name, database, status, queueName, topicName, cron, lastRunAt, nextRunAt } = schedule;
  return (
    <>
      <th scope="row">
        {name}
        {database !== null && <span class="tag">{database}</span>}
        {status === 'paused' && <span class="tag">paused</span>}
        {status === 'failing' && (
          <small class="dead">
            Failing since {formatTime(schedule.failingSince)}. {schedule.lastError}
          </small>
        )}
        {schedule.isOverdue && <small class="dead">Overdue. Check that maintenance runs.</small>}
        {schedule.lastSkippedAt !== null && (
          <small>
            {plural(schedule.skippedRuns, 'run')} skipped, last at{' '}
            {formatTime(schedule.lastSkippedAt)}
          </small>
        )}
      </th>
      <td data-label="Sends to">
        <a href={queueName ? queueAddress(queueName) : topicAddress(topicName ?? '')} data-row>
          {queueName ?? topicName}
        </a>
        <small>{queueName ? 'queue' : 'topic'}</small>
      </td>
      <td data-label="Repeats">
        {cron === null ? 'no' : <code>{cron}</code>}
        <small>{schedule.timeZone}</small>
      </td>
      <td data-label="Last run">
        <RunOutcome schedule={schedule} />
        {lastRunAt === null ? !schedule.lastRunPhase && none : <Time time={lastRunAt} />}
      </td>
      <td data-label="Next run">
        {status === 'paused' && cron !== null ? none : <Time time={nextRunAt} />}
      </td>
    </>
  );
}

function Time({ time }: { time: string }) {
  const left = secondsUntil(time);
  return (
    <>
      <time dateTime={time}>{formatTime(time)}</time>
      <small>
        {left > 0 ? `in ${formatDuration(left)}` : `${formatDuration(secondsSince(time))} ago`}
      </small>
    </>
  );
}
