/**
 * Returns whether the tests that need a program can run, for `it.runIf`.
 *
 * @throws {Error} in CI when the program is missing, so that a green run has skipped nothing
 */
export function prerequisite(name: string, isInstalled: boolean): boolean {
  if (!isInstalled) {
    if (process.env.REQUIRE_PREREQUISITES === 'true') {
      throw new Error(`${name} is not installed, and REQUIRE_PREREQUISITES is set.`);
    }
    process.stderr.write(`Skipping the tests that need ${name}, which is not installed.\n`);
  }
  return isInstalled;
}
