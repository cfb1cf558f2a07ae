import { useRef, useState } from 'preact/hooks';
import { useDraft } from './drafts.ts';
import { type Destruction, readLosses } from './losses.tsx';
import { type SaveQuestion, useSaveQuestion } from './save-question.tsx';

export type Values<Name extends string> = Record<Name, string>;

export interface EditedForm<Name extends string, Stored> {
  /** The name under which unsaved edits outlast the form. */
  draftName?: string;
  /** What the server last said. */
  stored: Stored;
  /** Asks the server again. */
  read(): Promise<Stored>;
  toValues(stored: Stored): Values<Name>;
  /** The fields that the form shows, given its values. No other field is saved. */
  labels(values: Values<Name>): Partial<Values<Name>>;
  /** Returns a value as it is compared and saved. By default, it is trimmed. */
  tidy?(value: string, name: Name): string;
  /** Returns a value as a conflict shows it. */
  show?(value: string, name: Name): string;
  /** Returns the change that can destroy data, if there is one. */
  toDestruction?(changes: Partial<Values<Name>>): Destruction | undefined;
}

export interface Edits<Name extends string, Stored> {
  values: Values<Name>;
  /** The server's value as the user last saw it in a field. */
  seen(name: Name): string;
  set(name: Name, value: string): void;
  /** The properties of a field that shows and edits a value. */
  field(name: Name): { value: string; onInput(event: { currentTarget: { value: string } }): void };
  hasChanges: boolean;
  undo(): void;
  /** Calls `write` with the edited values, unless the user declines to replace a newer one or to lose data. */
  save(write: (changes: Partial<Values<Name>>, stored: Stored) => Promise<void>): Promise<void>;
  dialog: SaveQuestion['dialog'];
}

/** The state of a form that follows the server in the fields that the user has not touched, and saves only the others. */
export function useEdits<Name extends string, Stored>({
  draftName,
  stored,
  read,
  toValues,
  labels,
  tidy = (value) => value.trim(),
  show = tidy,
  toDestruction,
}: EditedForm<Name, Stored>): Edits<Name, Stored> {
  // What a save has read or written is newer than `stored`, until the server answers again.
  const [newer, setNewer] = useState<{ than: Stored; values: Values<Name> }>();
  const shownStored = useRef(stored);
  shownStored.current = stored;
  const present = newer?.than === stored ? newer.values : toValues(stored);
  const setPresent = (values: Values<Name>) => setNewer({ than: shownStored.current, values });
  const [edits, setEdits] = useDraft<{ name: Name; seen: string; typed: string }[]>(draftName, []);
  const { ask, dialog } = useSaveQuestion();

  const values = { ...present, ...Object.fromEntries(edits.map((one) => [one.name, one.typed])) };
  const shown = labels(values);
  const differ = (name: Name, one: string, other: string) => tidy(one, name) !== tidy(other, name);
  const changed = edits.filter(
    ({ name, typed }) => name in shown && differ(name, typed, present[name]),
  );
  const seen = (name: Name) => edits.find((one) => one.name === name)?.seen ?? present[name];
  const set = (name: Name, typed: string) =>
    setEdits((before) => [
      ...before.filter((one) => one.name !== name),
      ...(typed === present[name] ? [] : [{ name, seen: seen(name), typed }]),
    ]);

  const save: Edits<Name, Stored>['save'] = async (write) => {
    const changes = Object.fromEntries(
      changed.map(({ name, typed }) => [name, tidy(typed, name)]),
    ) as Partial<Values<Name>>;
    const destruction = toDestruction?.(changes);
    let agreed = '';
    // The server can change again while the question is open.
    for (;;) {
      const latest = await read();
      const theirs = toValues(latest);
      setPresent(theirs);
      const conflicts = changed
        .filter(({ name, seen }) => differ(name, theirs[name], seen))
        .filter(({ name, typed }) => differ(name, theirs[name], typed))
        .map(({ name, typed }) => ({
          label: shown[name] ?? name,
          theirs: show(theirs[name], name),
          yours: show(typed, name),
        }));
      const losses = destruction ? await readLosses(destruction) : [];
      // The counts of a busy queue never stand still, so a new count alone does not repeat the question.
      const question = JSON.stringify([conflicts, losses.length > 0]);
      if (conflicts.length + losses.length === 0 || question === agreed) {
        await write(changes, latest);
        setPresent({ ...theirs, ...changes });
        setEdits((now) => now.filter((one) => !edits.includes(one)));
        return;
      }
      if (!(await ask({ conflicts, destruction }))) {
        return;
      }
      agreed = question;
    }
  };
  return {
    values,
    seen,
    set,
    field: (name) => ({
      value: values[name],
      onInput: (event) => set(name, event.currentTarget.value),
    }),
    hasChanges: changed.length > 0,
    undo: () => setEdits(() => []),
    save,
    dialog,
  };
}
