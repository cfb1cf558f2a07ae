import { useState } from 'preact/hooks';
import type { TenantOutcome } from '../../../src/admin/console/tenants/tenant-shapes.ts';
import { formatCount, formatNames, plural } from '../../format.ts';
import { say } from '../../parts/notices.tsx';
import { describeLongerPause } from '../queue/pause.tsx';
import { changeTenant, type TenantChange } from './change-tenant.ts';

interface State extends TenantChange {
  /** Counts the finished queues while the change runs. */
  handled?: number;
  outcome?: TenantOutcome;
}

export interface TenantTask {
  state: State | undefined;
  isRunning: boolean;
  run(change: TenantChange): Promise<void>;
}

export function useTenantTask(): TenantTask {
  const [state, setState] = useState<State>();
  return {
    state,
    isRunning: state?.handled !== undefined,
    async run(change) {
      const outcome = await changeTenant(change, (handled) => setState({ ...change, handled }));
      setState({ ...change, outcome });
      if (outcome.failed.length === 0 && change.missingDatabases.length === 0) {
        const verb = change.action === 'pause' ? 'Paused' : 'Resumed';
        const result = `${verb} ${change.name} in ${plural(outcome.done.length, 'queue')}.`;
        say([result, ...describeLongerPauses(outcome)].join(' '));
      }
    },
  };
}

function describeLongerPauses({ longerPauses = [] }: TenantOutcome): string[] {
  const notes = longerPauses.map(({ pausedUntil }) => describeLongerPause(pausedUntil));
  return [...new Set(notes)].map((note) => {
    const names = longerPauses
      .filter((_, index) => notes[index] === note)
      .map(({ queueName }) => queueName);
    return `${formatNames(names.sort())}: ${note}`;
  });
}

/** Shows the progress of a change, and afterward its failures and what became of the retentions. */
export function Outcome({ task }: { task: TenantTask }) {
  const notes = task.state?.outcome?.retentionNotes ?? [];
  return (
    <>
      <Progress task={task} />
      {[...new Set(notes.map(({ note }) => note))].map((note) => (
        <p key={note} class="notice">
          {formatNames(notes.flatMap((one) => (one.note === note ? one.queueName : [])).sort())}:{' '}
          {note}
        </p>
      ))}
    </>
  );
}

function Progress({ task: { state, run } }: { task: TenantTask }) {
  if (state === undefined) {
    return null;
  }
  const { action, name, seconds, queueNames, missingDatabases, handled, outcome } = state;
  if (outcome === undefined) {
    return (
      <p class="notice" role="status">
        Done in {formatCount(handled ?? 0)} of {plural(queueNames.length, 'queue')}. Keep this page
        open.
      </p>
    );
  }
  const { done, failed } = outcome;
  const namesOf = (some: typeof failed): string[] => some.map(({ queueName }) => queueName).sort();
  return failed.length === 0 && missingDatabases.length === 0 ? null : (
    <div class="notice problem tenant-failures" role="alert">
      <p>
        <b>{name}</b> was {action}d in {plural(done.length, 'queue')}
        {failed.length > 0 && `, but not in ${formatCount(failed.length)}`}.
      </p>
      {missingDatabases.map((database) => (
        <p key={database}>
          The database <b>{database}</b> could not be reached, so its queues were left out. When it
          is back, {action} the tenant again.
        </p>
      ))}
      {describeLongerPauses(outcome).map((note) => (
        <p key={note}>{note}</p>
      ))}
      {[...new Set(failed.map(({ code }) => code))].map((code) => {
        const alike = failed.filter((one) => one.code === code);
        return (
          <p key={code}>
            {formatNames(namesOf(alike))}: {alike[0]?.message}
          </p>
        );
      })}
      {failed.length > 0 && (
        <button
          type="button"
          onClick={() =>
            void run({ action, name, seconds, missingDatabases, queueNames: namesOf(failed) })
          }
        >
          Try these again
        </button>
      )}
    </div>
  );
}
