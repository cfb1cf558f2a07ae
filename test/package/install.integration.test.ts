import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runCommand, startServerProcess } from '../support/compiled-server.ts';
import { useDatabase } from '../support/database.ts';

/** The packages as npm would publish them, unpacked where a program finds them, and their dependencies above. */

const repository = resolve(import.meta.dirname, '../..');
const run = promisify(execFile);
const database = useDatabase();
let project: string;
const tarballs = new Map<string, string>();

async function unpack(source: string, name: string): Promise<void> {
  const { stdout } = await run(
    'npm',
    ['pack', source, '--ignore-scripts', '--silent', '--pack-destination', project],
    {
      cwd: repository,
    },
  );
  const tarball = join(project, stdout.trim().split('\n').at(-1) ?? '');
  tarballs.set(name, tarball);
  const target = join(project, 'node_modules', name);
  await mkdir(target, { recursive: true });
  await run('tar', ['-xzf', tarball, '--strip-components=1', '-C', target]);
}

beforeAll(async () => {
  const cache = join(repository, 'node_modules/.cache');
  await mkdir(cache, { recursive: true });
  project = await mkdtemp(join(cache, 'trunkline-package-'));
  await writeFile(join(project, 'package.json'), '{}');
  await unpack('.', 'trunkline');
  await unpack('./library', 'trunkline-library');
});

afterAll(() => rm(project, { recursive: true, force: true }));

it.each([
  // The subpaths are ES modules, which `require` loads in every supported Node.js.
  ['trunkline', ['--ignore-rules', 'cjs-resolves-to-esm']],
  ['trunkline-library', []],
])(
  'packs %s so that publint and attw find no problem',
  { timeout: 300_000 },
  async (name, options) => {
    const tarball = tarballs.get(name) ?? '';
    const findProblems = (program: string, ...words: string[]): Promise<string> =>
      run(join(repository, 'node_modules/.bin', program), words).then(
        () => '',
        (error: Error & { stdout: string }) => error.message + error.stdout,
      );
    expect(await findProblems('publint', tarball)).toBe('');
    expect(await findProblems('attw', tarball, ...options)).toBe('');
  },
);

it('brings a server that starts', async () => {
  const directory = join(project, 'node_modules/trunkline/dist');
  const packed = { main: join(directory, 'main.js'), command: join(directory, 'cli/main.js') };
  const environment = { DATABASE_URL: database.url };
  const { url } = await startServerProcess(packed, environment);
  expect((await fetch(`${url}/health`)).status).toBe(200);
  expect((await runCommand(packed, ['queues'], environment)).exitCode).toBe(0);
});

it('brings the SQL script', async () => {
  const script = await readFile(join(project, 'node_modules/trunkline/dist/trunkline.sql'), 'utf8');
  expect(script.split('\n')[0]).toMatch(/^-- Installs Trunkline/);
});

it('has one version in both packages', async () => {
  const versions = ['trunkline', 'trunkline-library'].map(async (name) => {
    const file = join(project, 'node_modules', name, 'package.json');
    return JSON.parse(await readFile(file, 'utf8')).version;
  });
  expect(new Set(await Promise.all(versions)).size).toBe(1);
});

it('brings each file that its README links to', async () => {
  const directory = join(project, 'node_modules/trunkline');
  const readme = await readFile(join(directory, 'README.md'), 'utf8');
  const links = [...readme.matchAll(/\]\((?!https?:)([^)#\s]+)/g)].map(([, path]) => path ?? '');
  expect(links.length).toBeGreaterThan(20);
  expect(links.filter((path) => !existsSync(join(directory, path)))).toEqual([]);
});

/**
 * What a CommonJS program may set. With node16, TypeScript lets it import no ES module, such as the subpaths. The
 * compiler has no `moduleResolution: node` any more; attw checks that with an older one.
 */
const settings = {
  commonjs: { moduleResolution: 'bundler' },
  node16: {},
  nodenext: {},
};

const main = `
import { Trunkline } from 'trunkline';
import { Trunkline as Alone } from 'trunkline-library';
const database = { query: async (_text: string) => ({ rows: [] }) };
const trunkline = new Trunkline(database);
// @ts-expect-error: there are types, so this is not any.
trunkline.noSuchMethod;
console.log(typeof trunkline.sendMessage, typeof new Alone(database).sendMessage);`;

const subpaths = `
import plugin from 'trunkline/fastify';
import { migrate } from 'trunkline/migrate';
console.log(typeof plugin, typeof migrate);`;

it('gives types and code to CommonJS programs', async () => {
  for (const [module, options] of Object.entries(settings)) {
    const directory = join(project, module);
    await mkdir(directory);
    await writeFile(join(directory, 'main.ts'), main);
    await writeFile(join(directory, 'subpaths.ts'), module === 'node16' ? '' : subpaths);
    const compilerOptions = {
      module,
      target: 'es2022',
      strict: true,
      skipLibCheck: true,
      types: ['node'],
    };
    await writeFile(
      join(directory, 'tsconfig.json'),
      JSON.stringify({
        compilerOptions: { ...compilerOptions, esModuleInterop: true, ...options },
      }),
    );
  }
  const projects = Object.keys(settings).map((module) => join(project, module));
  const compiler = join(repository, 'node_modules/typescript/bin/tsc');
  const compiled = await run(process.execPath, [compiler, '--build', ...projects]).catch(
    (error: { stdout: string }) => error,
  );
  expect(compiled.stdout).toBe('');
  for (const directory of projects) {
    const program = `require('${directory}/main.js'); require('${directory}/subpaths.js');`;
    const { stdout } = await run(process.execPath, ['--eval', program]);
    expect(stdout).toBe(
      `function function\n${directory.endsWith('node16') ? '' : 'function function\n'}`,
    );
  }
});
