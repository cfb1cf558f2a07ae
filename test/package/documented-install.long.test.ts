import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { chmod, cp, symlink, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, it } from 'vitest';
import { packageDirectory, version } from '../../src/config/package.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { startServerProcess } from '../support/compiled-server.ts';
import { createQueue, receive, send } from '../support/plain-requests.ts';

// Runs the commands of docs/installation.md outside the checkout, with dependencies from the npm registry.

const run = promisify(execFile);
const guide = readFileSync(join(packageDirectory, 'docs/installation.md'), 'utf8');
const timeout = 600_000;
let clone: string;

// A new repository includes uncommitted changes, and keeps the builds away from the dist/ that other tests use.
beforeAll(async () => {
  let cleanUp = async () => {};
  clone = await temporaryDirectory((action) => {
    cleanUp = action;
  });
  const ignored = ['.git', '.trunkline', 'node_modules', 'dist', 'bench', 'test'];
  await cp(packageDirectory, clone, {
    recursive: true,
    filter: (path) => path === packageDirectory || !ignored.includes(basename(path)),
  });
  const commit =
    'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test';
  await run('sh', ['-c', commit], { cwd: clone, env: { PATH: process.env['PATH'] } });
  await symlink(join(packageDirectory, 'node_modules'), join(clone, 'node_modules'));
  return cleanUp;
});

/** Runs the commands of a section in a new project, and returns its directory. */
async function follow(heading: string, lastLine: string): Promise<string> {
  const commands = guide.split(`## ${heading}\n`)[1]?.match(/```sh\n(.*?)```/s)?.[1] ?? 'false';
  const project = await temporaryDirectory();
  // Under root, PostgreSQL runs as another account.
  await chmod(project, 0o755);
  await writeFile(join(project, 'package.json'), '{}');
  const env = {
    ...process.env,
    CLONE: clone,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
    npm_config_loglevel: 'warn',
  };
  const { stdout, stderr } = await run('sh', ['-ec', commands], { cwd: project, env, timeout });
  expect(stderr).not.toContain('EBADENGINE');
  expect(stdout.trim().split('\n').at(-1)).toBe(lastLine);
  return project;
}

async function expectWorkingServer(project: string): Promise<void> {
  const command = join(project, 'node_modules/.bin/trunkline');
  const { url } = await startServerProcess(
    { main: command, command },
    { TRUNKLINE_DATA_DIR: join(project, 'data') },
  );
  await send(url, await createQueue(url, 'orders'), 'hello');
  expect(await receive(url, 'orders')).toMatchObject([{ Body: 'hello' }]);
}

describe('The installation guide', { timeout }, () => {
  it('installs a working server from a git URL', async () => {
    await expectWorkingServer(await follow('From a git URL', version));
  });

  it("installs a working server from a tarball, against which the shop's tests pass", async () => {
    const project = await follow('From a tarball', version);
    await expectWorkingServer(project);
    const shop = join(project, 'shop');
    await cp(join(project, 'node_modules/trunkline/examples/shop'), shop, { recursive: true });
    const commands = 'npm install --prefer-offline --no-audit && npm test';
    const { stdout } = await run('sh', ['-c', commands], { cwd: shop, timeout });
    expect(stdout).toMatch(/ pass [1-9]\d*\n. fail 0\n/);
  });

  it('installs the library alone', async () => {
    await follow('The library alone', 'function');
  });
});
