import { useEffect, useRef, useState } from 'preact/hooks';
import type { QueueDetails, RepairStep } from '../../../src/admin/console/shapes.ts';
import {
  addCounts,
  describeDryRun,
  describeRepair,
  noCounts,
  type RepairAction,
} from '../../../src/admin/repair/repair-counts.ts';
import { call, changed } from '../../api.ts';
import { formatCount, plural } from '../../format.ts';
import { FormDialog } from '../../parts/dialog.tsx';
import { say } from '../../parts/notices.tsx';
import { QueueField } from '../../parts/queue-field.tsx';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';

interface MatchingActionsProps {
  queue: QueueDetails;
  filter: Record<string, string | undefined>;
}

/** Acts on every match of a search, including those that are not listed. */
export function MatchingActions({ queue, filter }: MatchingActionsProps) {
  // The dialog keeps the filter that it counted, even if the URL changes behind it.
  const [open, setOpen] = useState<Pick<RepairDialogProps, 'action' | 'filter'>>();
  return (
    <>
      <button type="button" onClick={() => setOpen({ action: 'redrive', filter })}>
        Redrive all matches
      </button>
      <button type="button" class="danger" onClick={() => setOpen({ action: 'discard', filter })}>
        Discard all matches
      </button>
      {open && <RepairDialog queue={queue} {...open} onClose={() => setOpen(undefined)} />}
    </>
  );
}

export function ReplayButton({ queue, filter, label }: MatchingActionsProps & { label: string }) {
  const [counted, setCounted] = useState<typeof filter>();
  return (
    <>
      <button type="button" onClick={() => setCounted(filter)}>
        {label}
      </button>
      {counted && (
        <RepairDialog
          queue={queue}
          action="replay"
          filter={counted}
          onClose={() => setCounted(undefined)}
        />
      )}
    </>
  );
}

interface RepairDialogProps extends MatchingActionsProps {
  action: RepairAction;
  onClose(): void;
}

function RepairDialog({ queue, filter, action, onClose }: RepairDialogProps) {
  const [found, setFound] = useState(noCounts);
  /** Set once the count is complete. */
  const [start, setStart] = useState<RepairStep['start']>();
  const [handled, setHandled] = useState<number>();
  const [to, setTo] = useState('');
  const counting = useTask();
  const isOpen = useRef(true);

  async function* steps(options: object): AsyncGenerator<RepairStep> {
    const path = `queues/${encodeURIComponent(queue.name)}/messages/${action}`;
    for (
      let position: RepairStep['next'] | undefined = start;
      position !== null && isOpen.current;
    ) {
      const step: RepairStep = await call('POST', path, { filter, position, ...options });
      yield step;
      position = step.next;
    }
  }

  useEffect(() => {
    void counting.run(async () => {
      let first: RepairStep | undefined;
      for await (const step of steps({ isDryRun: true })) {
        first ??= step;
        setFound((total) => addCounts(total, step.counts));
      }
      setStart(first?.start);
    });
    return () => {
      isOpen.current = false;
    };
  }, []);

  const submit = async (): Promise<void> => {
    let total = noCounts;
    try {
      setHandled(0);
      for await (const { counts, next } of steps({ isDryRun: false, to: to || undefined })) {
        total = addCounts(total, counts);
        setHandled(total.matched);
        // A retry must not replay the finished steps again.
        setStart((previous) => next ?? previous);
      }
      if (isOpen.current) {
        onClose();
      }
    } finally {
      setHandled(undefined);
      if (total !== noCounts) {
        say(describeRepair(action, total));
      }
      dispatchEvent(new Event(changed));
    }
  };

  const verb = { redrive: 'Redrive', discard: 'Discard', replay: 'Replay' }[action];
  const expected = to ? { ...found, noSource: 0 } : found;
  return (
    <FormDialog
      title={`${verb} ${filter['id'] ? 'this message' : 'all matches'}`}
      action={start ? `${verb} ${plural(found.matched - expected.noSource, 'message')}` : verb}
      isDangerous={action === 'discard'}
      isDisabled={start === undefined || found.matched === expected.noSource}
      onClose={onClose}
      onSubmit={submit}
    >
      {counting.error ? (
        <Failure error={counting.error} />
      ) : (
        <p aria-live="polite">
          {start ? describeDryRun(expected) : `Counting: ${formatCount(found.matched)} so far…`}
        </p>
      )}
      {action === 'redrive' ? (
        <QueueField
          label="To the queue"
          hint="Leave empty to return each message to its source queue."
          type={queue.type}
          isOptional
          onChange={setTo}
        />
      ) : (
        <p>
          {action === 'replay'
            ? 'Copies with new message IDs will be sent to'
            : 'They will be deleted from'}{' '}
          <b>{queue.name}</b>.
        </p>
      )}
      {handled !== undefined && (
        <>
          <progress aria-label="Progress" value={handled} max={found.matched} />
          <p>Keep this page open. Cancel stops the rest, but undoes nothing.</p>
        </>
      )}
    </FormDialog>
  );
}
