import { useState } from 'preact/hooks';
import { longestPauseSeconds } from '../../../src/admin/console/tenants/tenant-rules.ts';
import type {
  TenantQueue,
  TenantQueues,
} from '../../../src/admin/console/tenants/tenant-shapes.ts';
import { isMessageIdentifier } from '../../../src/sqs/text.ts';
import { useFilters } from '../../addresses.ts';
import { call } from '../../api.ts';
import { formatDuration, formatNames, plural } from '../../format.ts';
import { Choice, Field } from '../../parts/field.tsx';
import { missingFrom } from '../../parts/partial.tsx';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';
import { pauseDurations } from '../queue/group-pauses.tsx';
import { fourDays } from '../queue/pause.tsx';
import type { TenantTask } from './outcome.tsx';
import { QueueChoice } from './queue-choice.tsx';

export function describeRetention(queue: Pick<TenantQueue, 'name' | 'retentionSeconds'>): string {
  return `${queue.name} (${formatDuration(queue.retentionSeconds)})`;
}

export function PauseForm({ list, task }: { list: TenantQueues; task: TenantTask }) {
  const { queues } = list;
  const { queue: linked } = useFilters().filters;
  const jobs = queues.filter(({ isJob }) => isJob);
  const [text, setText] = useState('');
  const [scope, setScope] = useState(jobs.length > 0 && !linked ? 'jobs' : 'chosen');
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set(linked ? [linked] : []));
  const [duration, setDuration] = useState('');
  const submission = useTask();

  const name = text.trim();
  const seconds = Number(duration) || undefined;
  const isWanted = (queue: TenantQueue): boolean =>
    scope === 'jobs' ? queue.isJob : chosen.has(queue.name);
  const wanted = queues.filter(isWanted);
  const canHaveGroup = ({ hasKeyGroups }: TenantQueue): boolean =>
    hasKeyGroups || name === '' || isMessageIdentifier(name);
  const targets = wanted.filter(canHaveGroup);
  const omitted = wanted.filter((queue) => !canHaveGroup(queue));
  const raised = targets.filter(({ retentionSeconds }) => retentionSeconds === fourDays);
  const expiring = targets.filter(
    (queue) => !raised.includes(queue) && queue.secondsToExpiry <= (seconds ?? longestPauseSeconds),
  );
  const pause = async (): Promise<void> => {
    // A job may have been deployed since the list was read.
    const current = scope === 'jobs' ? await call<TenantQueues>('GET', 'tenants/queues') : list;
    const queueNames = current.queues
      .filter(isWanted)
      .filter(canHaveGroup)
      .map((queue) => queue.name);
    // A chosen queue leaves the list when its database goes down.
    const hasAllChosen = scope === 'chosen' && wanted.length === chosen.size;
    const missingDatabases = hasAllChosen ? [] : missingFrom(current);
    await task.run({ action: 'pause', name, queueNames, seconds, missingDatabases });
  };
  return (
    <form
      class="pause-tenant"
      aria-labelledby="pause-tenant"
      onSubmit={(event) => {
        event.preventDefault();
        void submission.run(pause);
      }}
    >
      <h2 id="pause-tenant">Pause a tenant</h2>
      <div class="columns">
        <Field
          label="Tenant"
          placeholder="Its message group"
          required
          maxLength={256}
          autocapitalize="off"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
        <Choice
          label="Pause it in"
          options={{ ...(jobs.length > 0 && { jobs: 'All jobs' }), chosen: 'Chosen queues' }}
          value={scope}
          onChange={(event) => setScope(event.currentTarget.value)}
        />
        <Choice
          label="Duration"
          options={pauseDurations}
          value={duration}
          onChange={(event) => setDuration(event.currentTarget.value)}
        />
      </div>
      {scope === 'chosen' && (
        <QueueChoice
          names={queues.map((queue) => queue.name)}
          chosen={chosen}
          onChange={setChosen}
        />
      )}
      <p class="muted">
        Only messages of this group are held, so the name must match exactly. Messages that were
        sent without a group, or with another one, keep running. The key of a job or schedule counts
        as its group only in FIFO queues and under a limit per group. Sends still work, and running
        jobs can finish.
      </p>
      {omitted.length > 0 && (
        <p class="notice warning">
          It will not be paused in {formatNames(omitted.map((queue) => queue.name))}. A group ID has
          up to 128 ASCII characters and no spaces, so this name can only be a key, and keys are not
          groups there. Enter the messageGroupId that those jobs are sent with.
        </p>
      )}
      {raised.length > 0 && (
        <p class="notice">
          The pause raises the retention of four days in{' '}
          {formatNames(raised.map((queue) => queue.name))}, so that held messages do not expire.
        </p>
      )}
      {expiring.length > 0 && (
        <p class="notice warning">
          Retention keeps running, and can expire held messages in{' '}
          {formatNames(expiring.map(describeRetention))}.
        </p>
      )}
      {submission.error && <Failure error={submission.error} />}
      <button
        type="submit"
        class="primary"
        disabled={task.isRunning || submission.isRunning || name === '' || targets.length === 0}
      >
        Pause in {plural(targets.length, scope === 'jobs' ? 'job' : 'queue')}
      </button>
    </form>
  );
}
