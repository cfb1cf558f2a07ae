import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Session } from '../src/admin/console/shapes.ts';

export const SessionContext = createContext<Session | undefined>(undefined);

/** Whether to offer what changes something. The server decides again. */
export function useCanChange(): boolean {
  return useContext(SessionContext)?.isReadOnly === false;
}

/** Returns the title of an empty list. A key sees only what its policy allows, so the list may not really be empty. */
export function useEmptyTitle(things: string): string {
  const isSignedIn = Boolean(useContext(SessionContext)?.userName);
  return isSignedIn ? `No ${things} that your access key may view` : `No ${things} yet`;
}
