/** What this release takes from the snapshot of the last one. Each has an upgrade step in the changelog. */
export const intendedBreaks: Readonly<Record<string, readonly RegExp[]>> = {};
