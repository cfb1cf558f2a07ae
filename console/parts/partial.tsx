import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { Completeness } from '../../src/admin/console/databases/completeness.ts';

/** For each answer that is on the page now, the databases that it lacks. */
const gaps = new Set<readonly string[]>();
const gapsChanged = 'trunkline:gaps-changed';

export function missingFrom(answer: unknown): string[] {
  return (answer as Partial<Completeness> | undefined)?.unavailableDatabases ?? [];
}

/** Makes the page name the databases that an answer lacks, for as long as it shows that answer. */
export function useGaps(answer: unknown): void {
  const names = missingFrom(answer);
  useLayoutEffect(() => {
    if (names.length === 0) {
      return;
    }
    gaps.add(names);
    dispatchEvent(new Event(gapsChanged));
    return () => {
      gaps.delete(names);
      dispatchEvent(new Event(gapsChanged));
    };
  }, [names.join()]);
}

/** Returns the databases that any part of the page lacks. */
export function useMissingDatabases(): string[] {
  const [, setChanges] = useState(0);
  useEffect(() => {
    const update = () => setChanges((before) => before + 1);
    addEventListener(gapsChanged, update);
    // An answer may have come between the first rendering and this effect.
    update();
    return () => removeEventListener(gapsChanged, update);
  }, []);
  return [...new Set([...gaps].flat())].sort();
}

export function PartialNotice() {
  const names = useMissingDatabases();
  return names.length === 0 ? null : (
    <div class="notice problem" role="alert">
      <p>
        {names.length === 1 ? 'The database' : 'The databases'}{' '}
        {new Intl.ListFormat('en').format(names)} cannot be reached, so this page lacks what is
        stored there.
      </p>
    </div>
  );
}
