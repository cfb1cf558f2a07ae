const oldestMajor = 26;

/** Call this before importing the rest of a program, which an older Node.js may fail to parse. */
export function requireNodeVersion(): void {
  if (Number.parseInt(process.versions.node, 10) < oldestMajor) {
    process.stderr.write(
      `Trunkline needs Node.js ${oldestMajor} or later, but this is ${process.versions.node}.\n`,
    );
    process.exit(1);
  }
}
