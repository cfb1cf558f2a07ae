/** Unlike `checkOptions`, this gives no advice, which would name the calls of plain queues. */
export function requireKnownOptions(subject: string, options: object, known: string): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.split(', ').includes(name)) {
      throw new TypeError(`${subject} has no option ${name}. It takes ${known}.`);
    }
  }
}
