import { useState } from 'preact/hooks';

const drafts = new Map<string, { value: unknown }>();

/** For whoever signs in next, who must not see or save what others have typed. */
export function forgetDrafts(): void {
  drafts.clear();
}

/**
 * State that outlasts its form, so that the user can look at another page before saving.
 *
 * @param name must not change while the form is shown. Without one, the state ends with the form.
 */
export function useDraft<Value>(
  name: string | undefined,
  blank: Value,
): [Value, (update: (before: Value) => Value) => void] {
  const [draft] = useState(() => {
    const own = { value: blank };
    if (name === undefined) {
      return own;
    }
    drafts.set(name, drafts.get(name) ?? own);
    return drafts.get(name) as typeof own;
  });
  const [, setShown] = useState(draft.value);
  return [
    draft.value,
    (update) => {
      // A save that ends after its form has gone must still clear the draft.
      draft.value = update(draft.value);
      setShown(draft.value);
    },
  ];
}
