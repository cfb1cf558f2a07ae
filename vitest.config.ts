import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import Sequencer from './test/support/sequencer.ts';

// The suffix of a test file selects its project. docs/internals/testing.md describes them.

// The tests start the same programs hundreds of times, and this saves a quarter of each start.
process.env.NODE_COMPILE_CACHE ??= join(import.meta.dirname, 'node_modules/.cache/compiled');

const common = {
  // The files of a worker share the modules that they import, which saves a fifth of the time.
  isolate: false,
  setupFiles: ['./test/support/seed.ts', './test/support/warnings.ts'],
  // These only end a test that hangs, so they allow for a busy machine.
  testTimeout: 90_000,
  hookTimeout: 160_000,
  expect: { poll: { timeout: 20_000 } },
};

const withDatabase = { ...common, globalSetup: './test/support/postgres.ts' };

// Tests spend part of their time waiting. A number of workers that differs from the default needs a group of its own.
const gated = {
  maxWorkers: Math.min(2 * availableParallelism(), 4),
  sequence: { groupOrder: 1 },
};

const testFiles = readdirSync(join(import.meta.dirname, 'test'), { recursive: true })
  .map((file) => `test/${file}`)
  .filter((file) => file.endsWith('.test.ts'));

function testsContaining(pattern: RegExp): string[] {
  return testFiles.filter((file) =>
    pattern.test(readFileSync(join(import.meta.dirname, file), 'utf8')),
  );
}

/** The tests that call `runLength`, directly or through a harness. `npm run test:full` repeats them at length. */
const scalingTests = testsContaining(/\/(run-length|model-harness|fuzz)\.ts'/);

/** `npm test` runs these over the JSON protocol, and the integration project repeats them over Query. */
const protocolTests = testsContaining(/describeOverBothProtocols\(/);

/** These run again on a PostgreSQL that allows prepared transactions, where the watcher has no bell. */
const preparedTests = [
  ...testsContaining(/prepare transaction/),
  'test/core/watcher/watcher.integration.test.ts',
];

/** These run again on the clients in `.ci/clients`. */
const clientTests = testsContaining(/\blistedClients\b/);

const costTests = testFiles.filter((file) => file.endsWith('.cost.test.ts'));
const longCostTests = costTests.filter(
  (file) => file.includes('.long.') || scalingTests.includes(file),
);
const quickCostTests = costTests.filter((file) => !file.includes('.long.'));

export default defineConfig({
  test: {
    globalSetup: './test/support/build.ts',
    maxWorkers: Math.min(availableParallelism() + 1, 4),
    sequence: { sequencer: Sequencer },
    silent: 'passed-only',
    reporters: ['./test/support/failures-reporter.ts', './test/support/plain-summary-reporter.ts'],
    projects: [
      { test: { ...common, ...gated, name: 'unit', include: ['test/**/*.unit.test.ts'] } },
      {
        test: {
          ...withDatabase,
          ...gated,
          name: 'suite',
          include: ['test/**/*.test.ts'],
          exclude: ['test/**/*.{unit,integration,clients,cost,long}.test.ts'],
          env: { TEST_PROTOCOL: 'JSON' },
        },
      },
      {
        test: {
          ...withDatabase,
          ...gated,
          name: 'integration',
          include: ['test/**/*.integration.test.ts', ...protocolTests],
          exclude: ['test/**/*.{cost,long}.test.ts'],
          env: { TEST_PROTOCOL: 'Query' },
        },
      },
      { test: { ...withDatabase, ...gated, name: 'prepared', include: preparedTests } },
      {
        test: {
          ...withDatabase,
          ...gated,
          name: 'clients',
          include: ['test/**/*.clients.test.ts', ...clientTests],
          env: { TEST_SEPARATE_CLIENTS: 'true' },
        },
      },
      {
        test: {
          ...withDatabase,
          name: 'long',
          include: ['test/**/*.long.test.ts', ...scalingTests],
          exclude: costTests,
          env: { TEST_FULL: 'true' },
        },
      },
      {
        test: {
          ...withDatabase,
          name: 'costs',
          include: process.env.TEST_FULL === 'true' ? longCostTests : quickCostTests,
          // A session rereads the catalog when another test creates a database, which would add to its page counts.
          fileParallelism: false,
          sequence: { groupOrder: 2 },
          // These tests fill large tables, which takes minutes on a busy machine.
          testTimeout: 600_000,
          hookTimeout: 600_000,
        },
      },
    ],
  },
});
