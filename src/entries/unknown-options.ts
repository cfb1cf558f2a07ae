export function refuseUnknownOptions(caller: string, options: object, known: string[]): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      throw new TypeError(`${caller} has no option ${name}. It takes ${known.join(', ')}.`);
    }
  }
}
