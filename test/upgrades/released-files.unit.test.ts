import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { thisRelease } from '../../src/migrator/release.ts';
import {
  readReleasedFiles,
  releasedFilesPath,
  withRelease,
} from '../../src/migrator/script/released-files.ts';
import { readSchemaFiles, type SchemaFiles } from '../../src/migrator/sql/schema-files.ts';
import { isRecording, releases } from './releases.ts';

it('has a record of every release', async () => {
  const files = await readSchemaFiles(thisRelease.migrationsDirectory);
  const record = withRelease(await readReleasedFiles(thisRelease), thisRelease.version, files);
  if (isRecording) {
    await writeFile(releasedFilesPath(thisRelease), `${JSON.stringify(record, null, 2)}\n`);
  }
  expect(Object.keys(record)).toEqual(
    expect.arrayContaining(releases.map(({ version }) => version)),
  );
});

it('counts a file as changed when one that shares a function with it changes or disappears', () => {
  const filesOf = (
    ...files: [name: string, checksum: string, ...makes: string[]][]
  ): SchemaFiles => ({
    migrations: ['0001'],
    definitions: files.map(([name, checksum, ...makes]) => ({ name, checksum, makes, text: '' })),
    afterwards: [],
  });
  const first = withRelease(
    {},
    '1.0.0',
    filesOf(
      ['a', '1', 'f'],
      ['b', '1', 'f', 'g'],
      ['c', '1', 'g'],
      ['d', '1', 'h'],
      ['e', '1', 'h'],
      ['k', '1', 'k'],
    ),
  );
  const second = withRelease(
    first,
    '2.0.0',
    filesOf(
      ['a', '2', 'f'],
      ['b', '1', 'f', 'g'],
      ['c', '1', 'g'],
      ['d', '1', 'h'],
      ['k', '1', 'k'],
    ),
  );
  expect(Object.values(second).map(({ files }) => Object.keys(files))).toEqual([
    ['0001', 'k'],
    ['a', 'b', 'c', 'd'],
  ]);
});
