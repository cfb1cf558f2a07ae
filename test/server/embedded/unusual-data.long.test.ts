import { mkdir, mkdtemp, readlink, rename, rm, stat, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { openRootHome } from '../../../src/server/embedded/locations.ts';
import { isRoot } from '../../../src/server/embedded/run-program.ts';
import { addFallback, followAdvice, readQueues, run, useLayouts } from './layouts.ts';
import { temporaryDirectory } from './temporary-directory.ts';
import { startTestPostgres } from './test-postgres.ts';

const layouts = useLayouts();

it('opens a database whose password is lost', async () => {
  const directory = await temporaryDirectory();
  await layouts.format1(directory);
  await rm(join(directory, 'connection-url'));
  expect(await readQueues(directory)).toEqual(['kept']);
});

it('refuses a data directory whose relocated database is missing', async () => {
  const directory = await temporaryDirectory();
  await symlink('/var/lib/trunkline/missing', join(directory, 'relocated-to'));
  await followAdvice(directory, 'was in /var/lib/trunkline/missing');
  await expect(startTestPostgres(directory)).resolves.toBeDefined();
});

describe.runIf(isRoot() && process.platform === 'linux')('Started by root', () => {
  it('follows the link of format 1 to a relocated database', async () => {
    const directory = await temporaryDirectory();
    const target = await mkdtemp(join(await openRootHome(), 'test-'));
    onTestFinished(() => rm(target, { recursive: true }));
    await layouts.format1(target);
    await symlink(target, join(directory, 'relocated-to'));
    expect(await readQueues(directory)).toEqual(['kept']);
  });

  it('opens an archive whose owner does not exist on this machine', async () => {
    const directory = await temporaryDirectory();
    await layouts.format1(directory);
    await run('chown', ['-R', '54321:54321', directory]);
    expect(await readQueues(directory)).toEqual(['kept']);
  });

  it('prefers the original database to the empty one that 0.1.0 created', async () => {
    const directory = await temporaryDirectory();
    await layouts.format1(directory);
    await addFallback(directory, []);
    expect(await readQueues(directory)).toEqual(['kept']);
  });

  it('refuses to choose between two databases with queues, and loses neither', async () => {
    const directory = await temporaryDirectory();
    await layouts.format1(directory);
    const fallback = await addFallback(directory, ['newer']);
    await followAdvice(directory, 'more than one database');
    expect(await readQueues(directory)).toEqual(['kept']);
    expect(await readQueues(join(fallback, 'set-aside'))).toEqual(['newer']);
  });

  it('finds the database of a renamed data directory, and refuses when it is missing', async () => {
    const [directory, renamed] = [await temporaryDirectory(), await temporaryDirectory()];
    const fallback = await addFallback(directory, ['elsewhere']);
    await rename(directory, renamed);
    expect(await readQueues(renamed)).toEqual(['elsewhere']);
    await rm(fallback, { recursive: true });
    await followAdvice(renamed, 'a database that cannot be found');
    expect((await startTestPostgres(renamed)).path).toBe(renamed);
  });

  it('says how to move a database that PostgreSQL cannot reach', async () => {
    const directory = join(await temporaryDirectory(), "root's backup");
    await layouts.copied(directory);
    await followAdvice(directory, 'cannot reach the database');
    const target = await readlink(join(directory, 'relocated-to'));
    onTestFinished(() => rm(target, { recursive: true }));
    expect(await readQueues(directory)).toEqual(['kept']);
  });

  it('leaves an unrelated directory named postgresql alone', async () => {
    const directory = await temporaryDirectory();
    await mkdir(join(directory, 'postgresql'));
    await expect(startTestPostgres(directory)).rejects.toThrow('has no PG_VERSION');
    expect((await stat(join(directory, 'postgresql'))).uid).toBe(0);
  });
});
