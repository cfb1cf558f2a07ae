const guardKey = Symbol.for('trunkline.standardError');

/**
 * Returns standard error, whose failed writes no longer end the process. Once its reader has gone, even `console.error`
 * raises an uncaught EPIPE. An application in which Trunkline logs nothing keeps the stream as it is.
 */
export function guardStandardError(): NodeJS.WriteStream {
  const { stderr } = process;
  if (!(guardKey in stderr)) {
    Object.defineProperty(stderr, guardKey, { value: true });
    process.stderr.on('error', () => {});
  }
  return stderr;
}

/** Node.js prints a warning on standard error. */
export function emitWarning(text: string, type: string): void {
  guardStandardError();
  process.emitWarning(text, type);
}
