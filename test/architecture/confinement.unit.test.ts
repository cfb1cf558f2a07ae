import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../../src');

/** What may be written in one place only, and where. */
const confined: { text: RegExp; allowedIn: readonly string[]; reason: string }[] = [
  {
    text: /Date\.now\(|new Date\(\)/,
    allowedIn: ['access/', 'admin/doctor/', 'cli/', 'client/consumer/monitoring/reporter.ts'],
    reason: "the database's clock decides, except about signatures and a consumer's health",
  },
  {
    text: /\bnew (Client|Pool)\(/,
    allowedIn: ['postgres/connections/postgres-client.ts', 'server/embedded/'],
    reason: "PostgresClient and PostgresPool read users' connection strings",
  },
  {
    text: /\binstanceof\s+(\w+\.)?DatabaseError\b/,
    allowedIn: ['postgres/statements/is-database-error.ts'],
    reason: 'isDatabaseError also recognizes the errors of another copy of pg',
  },
  {
    text: /\bprocess\.emitWarning\(/,
    allowedIn: ['core/standard-error.ts'],
    reason: 'its emitWarning does not end the process when standard error is closed',
  },
  {
    text: /\bstdout\b(?!\.(isTTY|hasColors|rows)\b)/,
    allowedIn: [
      'cli/terminal/standard-output.ts',
      'cli/terminal/host.ts',
      'api/http/log-stream.ts',
      'server/arguments.ts',
      'server/embedded/',
    ],
    reason: 'writeOutput notices a short write, and logStream survives one',
  },
  {
    text: /\blogger: (true|\{(?![^}]*\bstream:)[^}]*\blevel\b)/,
    allowedIn: [],
    reason: "pino's default stream hangs the process on a full disk, so pass logStream",
  },
];

const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, text: readFileSync(join(root, file), 'utf8') }));

describe('architecture', () => {
  it('has source files to check', () => {
    expect(files.length).toBeGreaterThan(30);
  });

  it("uses the local clock, warnings, standard output and pg's own classes only where that is safe", () => {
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
