/** Warns instead of throwing, because a working program may pass options that have no effect. */
export function warnOfUnknownOptions(caller: string, options: object, known: string[]): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      const text = `${caller} ignores the option ${name}. It takes ${known.join(', ')}.`;
      process.emitWarning(text, 'TrunklineWarning');
    }
  }
}
