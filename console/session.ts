import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Session } from '../src/admin/console/shapes.ts';

export const SessionContext = createContext<Session | undefined>(undefined);

/** Whether to offer what changes something. The server decides again. */
export function useCanChange(): boolean {
  return useContext(SessionContext)?.isReadOnly === false;
}
