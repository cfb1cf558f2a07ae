import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../../src');

/** What may be written in one place only, and where. */
const confined: { text: RegExp; allowedIn: readonly string[]; reason: string }[] = [
  {
    text: /process\.env\b/,
    // libpq's PG* variables also apply to migrate(), which has no configuration.
    allowedIn: [
      'main.ts',
      'cli/',
      'server/embedded/',
      'postgres/connections/connection-targets.ts',
      'postgres/statements/database-fault.ts',
    ],
    reason: 'settings are read once, by config.ts',
  },
  {
    text: /Date\.now\(|new Date\(\)/,
    allowedIn: ['access/', 'admin/doctor/', 'cli/'],
    reason: "the database's clock decides, except about signatures",
  },
  {
    text: /\bnew (Client|Pool)\(/,
    allowedIn: ['postgres/connections/postgres-client.ts', 'server/embedded/'],
    reason: "PostgresClient and PostgresPool read users' connection strings",
  },
  { text: /\bconsole\.[a-z]+\(/, allowedIn: [], reason: 'the server has a log' },
];

const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, text: readFileSync(join(root, file), 'utf8') }));

describe('architecture', () => {
  it('has source files to check', () => {
    expect(files.length).toBeGreaterThan(30);
  });

  it('confines the environment, the clock and the console to their places', () => {
    const breaches = files.flatMap(({ file, text }) =>
      confined
        .filter(
          ({ text: form, allowedIn }) =>
            form.test(text) && !allowedIn.some((place) => file.startsWith(place)),
        )
        .map(({ reason }) => `${file}: ${reason}`),
    );
    expect(breaches).toEqual([]);
  });
});
