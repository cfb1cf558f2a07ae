import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { FormDialog } from './dialog.tsx';
import { Losses } from './losses.tsx';

/** A field in which saving would replace a value that the user may not have seen. */
export interface Conflict {
  label: string;
  theirs: string;
  yours: string;
}

interface Question {
  conflicts: Conflict[];
  losses: string[];
}

export interface SaveQuestion {
  /** Returns whether the user wants to save anyway. */
  ask(question: Question): Promise<boolean>;
  /** It has a form of its own, so it must be rendered outside of others. */
  dialog: JSX.Element | undefined;
}

export function useSaveQuestion(): SaveQuestion {
  const [open, setOpen] = useState<Question & { resolve(isAgreed: boolean): void }>();
  const answer = (isAgreed: boolean) => {
    open?.resolve(isAgreed);
    setOpen(undefined);
  };
  return {
    ask: (question) => new Promise((resolve) => setOpen({ ...question, resolve })),
    dialog: open && (
      <FormDialog
        title={open.conflicts.length > 0 ? 'Replace what is stored now?' : 'Save this change?'}
        action="Save anyway"
        isDangerous
        isWide={open.conflicts.some(({ theirs, yours }) => `${theirs}${yours}`.includes('\n'))}
        onClose={() => answer(false)}
        onSubmit={async () => answer(true)}
      >
        {open.conflicts.map(({ label, theirs, yours }) => (
          <section key={label} class="conflict">
            <h3>{label}</h3>
            <dl>
              {Object.entries({ 'Stored now': theirs, Yours: yours }).map(([whose, value]) => (
                <div key={whose}>
                  <dt class="muted">{whose}</dt>
                  <dd>{value === '' ? <i>none</i> : <code>{value}</code>}</dd>
                </div>
              ))}
            </dl>
          </section>
        ))}
        <Losses losses={open.losses} />
      </FormDialog>
    ),
  };
}
