import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { describe, expect, it } from 'vitest';

const root = resolve(import.meta.dirname, '../../src');

/** Which folders each folder may import from, beside itself. `.` is src itself, where main.ts composes. */
const mayImport: Record<string, readonly string[]> = {
  sqs: [],
  input: [],
  protocol: ['sqs'],
  contention: ['sqs'],
  db: ['input', 'sqs', 'contention', '.'],
  messages: ['sqs', 'contention', 'db'],
  polling: ['db'],
  databases: ['input', 'sqs', 'db', 'messages', 'polling', 'access', '.'],
  embedded: [],
  operations: ['sqs', 'protocol', 'contention', 'db', 'messages', 'databases', 'access'],
  maintenance: ['sqs', 'contention', 'db', 'databases'],
  access: ['sqs', 'db'],
  metrics: ['db', '.'],
  http: ['input', 'sqs', 'protocol', 'db', 'operations', 'access', 'metrics'],
  client: ['sqs', 'db'],
  plugin: ['sqs', 'db', 'databases', 'http', 'client', 'access', '.'],
  console: [
    'sqs',
    'protocol',
    'contention',
    'db',
    'databases',
    'operations',
    'access',
    'http',
    'checks',
    '.',
  ],
  'declared-queues': ['input', 'sqs', 'client'],
  checks: ['sqs', 'db', 'databases', 'access', '.'],
  cli: [
    'input',
    'sqs',
    'db',
    'databases',
    'embedded',
    'access',
    'checks',
    'client',
    'declared-queues',
    '.',
  ],
  '.': [
    'input',
    'sqs',
    'protocol',
    'db',
    'databases',
    'embedded',
    'operations',
    'maintenance',
    'http',
    'access',
    'console',
    'declared-queues',
    'metrics',
  ],
};

/** What may be written in one place only, and where. */
const confined: { text: RegExp; allowedIn: readonly string[]; reason: string }[] = [
  {
    text: /process\.env\b/,
    // libpq's PG* variables also apply to migrate(), which has no configuration.
    allowedIn: ['main.ts', 'cli/', 'embedded/', 'db/connection-targets.ts', 'db/database-place.ts'],
    reason: 'settings are read once, by config.ts',
  },
  {
    text: /Date\.now\(|new Date\(\)/,
    allowedIn: ['access/', 'checks/', 'cli/'],
    reason: "the database's clock decides, except about signatures",
  },
  {
    text: /\bnew (Client|Pool)\(/,
    allowedIn: ['db/postgres-client.ts', 'embedded/'],
    reason: "PostgresClient and PostgresPool read users' connection strings",
  },
  { text: /\bconsole\.[a-z]+\(/, allowedIn: [], reason: 'the server has a log' },
];

const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, text: readFileSync(join(root, file), 'utf8') }));

function folderOf(file: string): string {
  return file.includes('/') ? (file.split('/')[0] ?? '.') : '.';
}

describe('architecture', () => {
  it('has source files to check', () => {
    expect(files.length).toBeGreaterThan(30);
  });

  it('lets each folder import only what it may', () => {
    const breaches = files.flatMap(({ file, text }) => {
      const folder = folderOf(file);
      expect(Object.keys(mayImport)).toContain(folder);
      return [...text.matchAll(/from '(\.[^']+)'/g)]
        .map(([, path]) => folderOf(relative(root, resolve(root, dirname(file), path ?? ''))))
        .filter((from) => from !== folder && !mayImport[folder]?.includes(from))
        .map((from) => `${file} imports ${from}`);
    });
    expect(breaches).toEqual([]);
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
