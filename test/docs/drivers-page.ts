import { readFileSync } from 'node:fs';

export const page: string = readFileSync(
  new URL('../../examples/drivers.md', import.meta.url),
  'utf8',
);

/** The statements that every example expects to have run. */
export const setup: string = /^```sql\n(.*?)^```$/ms.exec(page)?.[1] ?? '';

/** The first code block below a heading, or the first in the given language. */
export function exampleOf(driver: string, language = '\\w+'): string {
  const section = page.split(`\n## ${driver}\n`)[1]?.split('\n## ')[0];
  const [, program] = new RegExp(`^\`{3}${language}\n(.*?)^\`{3}$`, 'ms').exec(section ?? '') ?? [];
  if (program === undefined) {
    throw new Error(`drivers.md has no program for ${driver}.`);
  }
  return program;
}
