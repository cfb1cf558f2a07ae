import { randomUUID } from 'node:crypto';
import { cp, mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { startProgram } from '../support/programs.ts';
import { findSeparatePackage, separatePackages } from '../support/separate-packages.ts';

const repository = resolve(import.meta.dirname, '../..');
const example = join(repository, 'examples/nestjs');
const database = useDatabase({ isMigrated: false });
const patiently = { timeout: 120_000 };

/** Compiles a copy of the example beside the built library. It finds the other packages one directory up. */
async function build(): Promise<string> {
  const parent = await mkdtemp(join(tmpdir(), 'trunkline-nestjs-'));
  onTestFinished(() => rm(parent, { recursive: true, force: true }));
  await symlink(join(repository, 'node_modules'), join(parent, 'node_modules'));
  const directory = join(parent, 'app');
  for (const name of ['package.json', 'tsconfig.json', 'src']) {
    await cp(join(example, name), join(directory, name), { recursive: true });
  }
  for (const name of ['package.json', 'dist', 'migrations']) {
    const installed = join(directory, 'node_modules/trunkline-library', name);
    await cp(join(repository, 'library', name), installed, { recursive: true });
  }
  await symlink(findSeparatePackage('@nestjs'), join(directory, 'node_modules/@nestjs'));
  const compiler = startProgram(join(repository, 'node_modules/.bin/tsc'), [], { cwd: directory });
  expect(await compiler.ended, compiler.output()).toBe(0);
  return directory;
}

it('is the source of the excerpts in the guide', async () => {
  const guide = await readFile(join(repository, 'docs/guides/job-recipes.md'), 'utf8');
  const source = await readFile(join(example, 'src/worker/main.ts'), 'utf8');
  const squeeze = (code: string) => code.replaceAll(/\s/g, '');
  const [, section = ''] = guide.split('\n## NestJS\n');
  const excerpts = [...section.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code = '']) => code);
  expect(excerpts).not.toEqual([]);
  expect(excerpts.filter((code) => !squeeze(source).includes(squeeze(code)))).toEqual([]);
});

it('depends on the versions that are tested', async () => {
  const [own, common, separate] = await Promise.all(
    [example, repository, separatePackages].map(async (directory) => {
      const manifest = JSON.parse(await readFile(join(directory, 'package.json'), 'utf8'));
      return { ...manifest.dependencies, ...manifest.devDependencies };
    }),
  );
  expect({ ...common, ...separate }).toMatchObject(own);
});

it('sends, runs and administers jobs in a web process and a worker', async () => {
  const directory = await build();
  const start = (file: string) =>
    startProgram(process.execPath, [file], {
      cwd: directory,
      databaseUrl: database.url,
      environment: { HOST: undefined, PORT: '0', NO_COLOR: '1' },
    });
  const select = async (query: string) =>
    (await database.pool.query({ text: query, rowMode: 'array' })).rows.flat();

  // The web process and the migration run from a copy that has no handlers to load.
  await cp(join(directory, 'dist'), join(directory, 'senders'), { recursive: true });
  await rm(join(directory, 'senders/worker'), { recursive: true });
  const migration = start('senders/migrate.js');
  const web = start('senders/web/main.js');
  expect(await migration.ended, migration.output()).toBe(0);
  const worker = start('dist/worker/main.js');
  const listening = /Listening on (http:\/\/127\.0\.0\.1:\d+)\s/;
  await expect.poll(web.output, patiently).toMatch(listening);
  const origin = listening.exec(web.output())?.[1];

  async function request(method: string, path: string, body?: unknown) {
    const response = await fetch(`${origin}${path}`, {
      method,
      // On a busy machine, the server could close an idle connection just as it is reused.
      headers: { 'content-type': 'application/json', connection: 'close' },
      body: body === undefined ? null : JSON.stringify(body),
    });
    return { status: response.status, body: JSON.parse((await response.text()) || 'null') };
  }
  const upload = (...files: string[]) => request('POST', '/albums', { files });
  const admin = (method: string, path = '') => request(method, `/admin/jobs/thumbnail${path}`);
  const counts = async () => (await admin('GET')).body;

  // A waiting job is kept, and a paused one stays queued until it is cleared or resumed.
  await admin('POST', '/pause');
  expect((await upload('old.jpg')).status).toBe(201);
  await select(`select trunkline.send_keyed_job('thumbnail', 'later', '{}', delay_seconds => 900)`);
  expect((await admin('DELETE', '/queued')).body).toEqual({ removed: 1 });
  expect(await select(`select trunkline.cancel_keyed_message('thumbnail', 'later')`)).toEqual([
    true,
  ]);
  const [cat, notes] = (await upload('cat.jpg', 'notes.txt')).body.jobIds;
  expect((await upload('dog.jpg', 'cat.jpg')).body.jobIds[1]).toBe(cat);
  expect(await counts()).toMatchObject({ queued: 3, isPaused: true });

  // An album whose commit fails leaves no job.
  await database.pool.query(
    'alter table albums add constraint once unique (files) deferrable initially deferred',
  );
  expect((await upload('old.jpg')).status).toBe(500);
  expect(await counts()).toMatchObject({ queued: 3 });
  await database.pool.query('alter table albums drop constraint once');

  await admin('POST', '/resume');
  await expect.poll(counts, patiently).toMatchObject({ queued: 0, running: 0, dead_lettered: 1 });
  expect(await select('select file from thumbnails order by 1')).toEqual(['cat.jpg', 'dog.jpg']);
  for (const line of [
    /\[thumbnail cat.jpg\] Made a thumbnail/,
    /\[thumbnail notes.txt\] Failed for good: .*not an image/,
    /\[notify \S+\] notes.txt has no thumbnail/,
  ]) {
    await expect.poll(worker.output, patiently).toMatch(line);
  }

  // A failed job shows its key and any newer job, and can be retried and cleared.
  await admin('POST', '/pause');
  await upload('notes.txt');
  const lastError = expect.stringContaining('not an image');
  expect((await admin('GET', '/failed')).body).toEqual([
    { messageId: notes, key: 'notes.txt', lastError, newerPhase: 'queued' },
  ]);
  await admin('DELETE', '/queued');
  expect((await admin('POST', `/failed/${notes}/retry`)).status).toBe(201);
  expect(await counts()).toMatchObject({ dead_lettered: 0 });
  await admin('POST', '/resume');
  await expect.poll(counts, patiently).toMatchObject({ dead_lettered: 1 });
  await expect
    .poll(() => worker.output().match(/notes.txt has no thumbnail/g), patiently)
    .toHaveLength(2);
  expect((await admin('DELETE', '/dead_lettered')).body).toEqual({ removed: 1 });

  // On a busy machine, the request may stop waiting before the job ends.
  const { id, phase, result } = (await request('POST', '/downloads', { files: ['cat.jpg'] })).body;
  const download = { path: `downloads/${id}.zip` };
  expect(result).toEqual(phase === 'done' ? download : undefined);
  await expect
    .poll(async () => (await request('GET', `/downloads/${id}`)).body, patiently)
    .toEqual({ id, phase: 'done', result: download });

  const refusals = [
    await request('POST', '/albums'),
    await upload(),
    await upload('../cat.jpg'),
    await admin('DELETE', '/running'),
    await admin('POST', '/failed/7/retry'),
    await admin('POST', `/failed/${randomUUID()}/retry`),
    await request('GET', '/admin/jobs/constructor'),
  ];
  expect(refusals.map(({ status }) => status)).toEqual([400, 400, 400, 400, 400, 404, 404]);

  // SIGTERM lets a running job finish. A lock holds up its handler until the worker is stopping.
  const blocker = await database.pool.connect();
  onTestFinished(() => blocker.release(true));
  await blocker.query('begin; lock table thumbnails');
  await upload('late.jpg');
  const waiting = `select 1 from pg_locks join pg_database on pg_database.oid = database
    where datname = current_database() and relation = 'thumbnails'::regclass and not granted`;
  await expect.poll(() => select(waiting), patiently).toHaveLength(1);
  worker.child.kill('SIGTERM');
  web.child.kill('SIGTERM');
  await expect.poll(worker.output, patiently).toContain('Waiting for the running jobs.');
  await blocker.query('rollback');
  await Promise.all([worker.ended, web.ended]);
  // NestJS raises the signal again after its hooks, and exits with 1 if one of them fails.
  expect([worker.child.signalCode, web.child.signalCode]).toEqual(['SIGTERM', 'SIGTERM']);
  expect(await select('select file from thumbnails')).toContain('late.jpg');
  expect(worker.output()).toMatch(/late.jpg\] Made a thumbnail.*The worker has stopped/s);
  expect(worker.output()).not.toMatch(/TrunklineWarning|Cannot use a pool/);
}, 300_000);
