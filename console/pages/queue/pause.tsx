import { useState } from 'preact/hooks';
import { change } from '../../api.ts';
import { formatDuration, formatTime } from '../../format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import type { TabProps } from './tab.ts';

/** The retention that a pause raises, which is SQS's default. */
export const fourDays = 345_600;

function retentionWarning({ attributes }: TabProps['queue']): string {
  const retention = formatDuration(Number(attributes['MessageRetentionPeriod']));
  return `Retention keeps running: messages still expire ${retention} after they were sent.`;
}

/** Says what a new pause means for the retention. */
export function retentionOutlook(queue: TabProps['queue']): string {
  return Number(queue.attributes['MessageRetentionPeriod']) === fourDays
    ? 'The pause raises the retention of four days, so that held messages do not expire.'
    : retentionWarning(queue);
}

/** Sends a pause or a resume, and reports it together with what became of the retention. */
export async function changePause(
  path: string,
  input: Record<string, unknown>,
  result: string,
): Promise<void> {
  const { retentionNote } = await change<{ retentionNote: string | null }>(path, input);
  say(retentionNote ? `${result} ${retentionNote}` : result);
}

export function PauseButton({ queue }: TabProps) {
  const next = queue.pausedAt === null ? 'Pause' : 'Resume';
  // Fixed when the dialog opens, so that another operator's change cannot reverse what its button does.
  const [action, setAction] = useState<typeof next>();
  const close = () => setAction(undefined);
  return (
    <>
      <button type="button" onClick={() => setAction(next)}>
        {next}
      </button>
      {action && (
        <FormDialog
          title={`${action} ${queue.name}`}
          action={`${action} queue`}
          onClose={close}
          onSubmit={async () => {
            await changePause(
              `queues/${encodeURIComponent(queue.name)}/${action.toLowerCase()}`,
              {},
              `${action}d ${queue.name}.`,
            );
            close();
          }}
        >
          <p>
            {action === 'Pause'
              ? `Consumers will receive nothing, but can finish the messages they have. Sends still work. ${retentionOutlook(queue)}`
              : 'Consumers will receive messages again immediately.'}
          </p>
        </FormDialog>
      )}
    </>
  );
}

export function PauseNotice({ queue }: TabProps) {
  return queue.pausedAt === null ? null : (
    <p class="notice problem">
      <b>Paused</b> by {queue.pausedBy} since {formatTime(queue.pausedAt)}.{' '}
      {retentionWarning(queue)}
    </p>
  );
}
