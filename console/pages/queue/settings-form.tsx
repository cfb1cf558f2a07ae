import type { ComponentChildren } from 'preact';
import type { QueueDetails } from '../../../src/admin/console/shapes.ts';
import { call } from '../../api.ts';
import type { Edits } from '../../parts/edits.ts';
import { Failure } from '../../parts/states.tsx';
import { useTask } from '../../parts/task.ts';

export function readAgain({ name }: QueueDetails): Promise<QueueDetails> {
  return call('GET', `queues/${encodeURIComponent(name)}`);
}

/** A new queue of the same name does not get the drafts of its predecessor. */
export function nameDraft({ name, attributes }: QueueDetails, form: string): string {
  return `${name} ${attributes['CreatedTimestamp']} ${form}`;
}

interface SettingsFormProps<Name extends string> {
  edits: Edits<Name, QueueDetails>;
  /** What the button says. */
  action: string;
  canChange: boolean;
  write: Parameters<Edits<Name, QueueDetails>['save']>[0];
  moreButtons?: ComponentChildren;
  children: ComponentChildren;
}

export function SettingsForm<Name extends string>({
  edits,
  action,
  canChange,
  write,
  moreButtons,
  children,
}: SettingsFormProps<Name>) {
  const { run, isRunning, error } = useTask();
  return (
    <>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void run(() => edits.save(write));
        }}
      >
        {children}
        {error && <Failure error={error} />}
        {canChange && (
          <div class="buttons">
            <button type="submit" class="primary" disabled={isRunning || !edits.hasChanges}>
              {action}
            </button>
            {edits.hasChanges && (
              <button type="button" onClick={() => run(async () => edits.undo())}>
                Undo edits
              </button>
            )}
            {moreButtons}
            {edits.hasChanges && <span class="muted">Not saved yet</span>}
          </div>
        )}
      </form>
      {edits.dialog}
    </>
  );
}
