/** Returns the rows of a driver's result, which is an object that has rows, or the rows themselves. */
export function rowsOf(answer: unknown): Record<string, unknown>[] {
  const rows =
    typeof answer === 'object' && answer !== null && 'rows' in answer ? answer.rows : answer;
  if (!Array.isArray(rows)) {
    throw new TypeError(
      'The database driver did not return a rows array. Check that you use the right adapter.',
    );
  }
  return rows;
}
