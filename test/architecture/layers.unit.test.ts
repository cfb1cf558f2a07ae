import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { expect, it } from 'vitest';

/** The layers of src/, from the top. Each imports only from itself and those after it. */
const layers =
  'cli main.ts testing server entries admin api engine access migrator postgres config client core sqs'.split(
    ' ',
  );

/** The same for src/client. */
const clientLayers =
  `index.ts opentelemetry.ts telemetry worker consumer trunkline jobs typed handlers watcher requests
  database option-checks shared`.split(/\s+/);

const root = resolve(import.meta.dirname, '../../src');
const depthOf = (file: string) => layers.indexOf(file.split('/')[0] ?? '');
const files = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((file) =>
  file.endsWith('.ts'),
);
const imports = files.flatMap((file) =>
  [...readFileSync(join(root, file), 'utf8').matchAll(/\b(?:from|import)[\s(]+'(\.[^']*)'/g)].map(
    ([, path = '']) => ({ file, target: posix.join(file, '..', path) }),
  ),
);

it('assigns every source file to a layer', () => {
  expect(imports.length).toBeGreaterThan(files.length);
  expect(files.filter((file) => depthOf(file) < 0)).toEqual([]);
});

it('imports nothing from a higher layer', () => {
  expect(imports.filter(({ file, target }) => depthOf(target) < depthOf(file))).toEqual([]);
});

it('imports nothing from a higher folder of the library', () => {
  const clientDepthOf = (file: string) => clientLayers.indexOf(file.split('/')[1] ?? '');
  expect(readdirSync(join(root, 'client')).sort()).toEqual(clientLayers.toSorted());
  const upward = imports.filter(
    ({ file, target }) =>
      file.startsWith('client/') &&
      target.startsWith('client/') &&
      clientDepthOf(target) < clientDepthOf(file),
  );
  expect(upward).toEqual([]);
});

it('gives the server only the public API of the library', () => {
  const beyond = imports.filter(
    ({ file, target }) =>
      /^(server|entries\/(console|metrics)|admin|api|engine|access|migrator|postgres|config)\//.test(
        file,
      ) &&
      /^client\/(?!index\.ts)/.test(target) &&
      // This file deploys the library's jobs.
      file !== 'admin/declared-queues/jobs.ts',
  );
  expect(beyond).toEqual([]);
});

it('keeps queue code independent of topic code, from the API down', () => {
  const isAboutTopics = (file: string) =>
    /\/(sns|topics|schedules)\/|^client\/trunkline\/(topics|schedules)\./.test(file);
  const isQueueCode = (file: string) =>
    depthOf(file) >= layers.indexOf('api') &&
    !isAboutTopics(file) &&
    // The library's entry points offer both, and a job has schedules.
    !/^client\/(index|trunkline\/(trunkline|request-options)|jobs\/schedules)\.ts$/.test(file);
  expect(imports.filter(({ file, target }) => isQueueCode(file) && isAboutTopics(target))).toEqual(
    [],
  );
});
