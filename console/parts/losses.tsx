import type { ComponentProps } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { haveLossesChanged, secondQuestion } from '../../src/admin/changed-losses.ts';
import { call, withQuery } from '../api.ts';
import { FormDialog } from './dialog.tsx';
import { say } from './notices.tsx';
import { PartialNotice } from './partial.tsx';
import { Failure, Loading } from './states.tsx';
import { useUncached } from './uncached.ts';

/** A change of a queue that can destroy data. */
export interface Destruction {
  queueName: string;
  change: 'delete' | 'purge' | 'retention' | 'archive-retention' | 'remove-policy';
  /** The new retention. */
  seconds?: string;
}

function pathOf({ queueName, ...query }: Destruction): string {
  return withQuery(`queues/${encodeURIComponent(queueName)}/losses`, query);
}

export async function readLosses(destruction: Destruction): Promise<string[]> {
  return (await call<{ losses: string[] }>('GET', pathOf(destruction))).losses;
}

function Losses({ losses }: { losses: readonly string[] }) {
  return losses.length === 0 ? null : (
    <ul class="losses" aria-label="What will be lost">
      {losses.map((loss) => (
        <li key={loss}>{loss}</li>
      ))}
    </ul>
  );
}

/** It takes the focus from the button, so that whoever presses Enter twice does not answer it unread. */
function SecondQuestion() {
  const notice = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => notice.current?.focus(), []);
  return (
    <p ref={notice} class="notice warning" role="alert" tabIndex={-1}>
      {secondQuestion}
    </p>
  );
}

/**
 * A dialog that keeps counting what its action would destroy, and cannot be submitted without that count. It counts
 * again on submit, and asks once more if the user has seen something else.
 */
export function LossDialog({
  destruction,
  isDisabled,
  onSubmit,
  children,
  ...dialog
}: ComponentProps<typeof FormDialog> & { destruction: Destruction | undefined }) {
  const path = destruction && pathOf(destruction);
  const { data, error, refresh } = useUncached<{ losses: string[] }>(path);
  // The count of a submit is shown until `data`, which it replaces, has a successor.
  const [recount, setRecount] = useState<{ losses: string[]; replaces: typeof data }>();
  const [askedAgainFor, setAskedAgainFor] = useState<string>();
  const losses = (recount && recount.replaces === data ? recount : data)?.losses;
  const isAskedAgain = path !== undefined && askedAgainFor === path;
  const isCounted = destruction === undefined || (data !== undefined && error === undefined);

  const submit = async (form: FormData, closed: AbortSignal): Promise<void> => {
    if (destruction && !isAskedAgain) {
      const current = await readLosses(destruction);
      if (closed.aborted) {
        say('Stopped. Nothing was changed.');
        return;
      }
      if (haveLossesChanged(losses ?? [], current)) {
        setRecount({ losses: current, replaces: data });
        setAskedAgainFor(path);
        refresh();
        return;
      }
    }
    await onSubmit(form, closed).finally(() => setAskedAgainFor(undefined));
  };
  return (
    <FormDialog
      isDangerous={destruction !== undefined}
      {...dialog}
      isDisabled={isDisabled || !isCounted}
      onSubmit={submit}
    >
      {children}
      {/* The dialog covers the page's notice. */}
      {destruction && <PartialNotice />}
      {destruction && <Loading data={data} error={error} />}
      {isAskedAgain && <SecondQuestion />}
      {error ? <Failure error={error} /> : losses && <Losses losses={losses} />}
    </FormDialog>
  );
}
