/** Unlike other calls, those of jobs throw, since an ignored option such as `runAt` would run a job at the wrong time. */
export function requireKnownOptions(subject: string, options: object, known: string): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.split(', ').includes(name)) {
      throw new TypeError(`${subject} has no option ${name}. It takes ${known}.`);
    }
  }
}
