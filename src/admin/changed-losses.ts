/** Shared by the CLI and the console's pages, so it imports nothing. */

/** A confirmation is repeated only once, because the counts of a busy queue never stand still. */
export const secondQuestion =
  'This has changed since the count. Your next answer covers whatever is there by then.';

export function haveLossesChanged(shown: readonly string[], current: readonly string[]): boolean {
  return current.some((loss) => !shown.includes(loss));
}
