import { chmod, cp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { packageDirectory } from '../../src/config/package.ts';
import { runShell } from '../package/projects.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { useDatabase } from '../support/database.ts';
import { startProgram } from '../support/programs.ts';
import { isNightly } from '../support/run-length.ts';

const example = join(packageDirectory, 'examples/fastify');
const database = useDatabase({ isMigrated: false });
const patiently = { timeout: 120_000 };

it('depends on the versions that are tested', async () => {
  const [own, tested] = await Promise.all(
    [example, packageDirectory].map(async (directory) => {
      const manifest = JSON.parse(await readFile(join(directory, 'package.json'), 'utf8'));
      return { ...manifest.dependencies, ...manifest.devDependencies };
    }),
  );
  expect(tested).toMatchObject(own);
});

it.runIf(isNightly)(
  'runs outside the checkout with the commands of its README',
  async () => {
    const readme = await readFile(join(example, 'README.md'), 'utf8');
    const [install = '', serve = '', requests = '', responses = '', consume = ''] = [
      ...readme.matchAll(/^```\w+\n(.*?)^```$/gms),
    ].map(([, code]) => code);
    const root = await temporaryDirectory();
    // Under root, PostgreSQL runs as another account.
    await chmod(root, 0o755);
    // In a clone, the repository's configuration lies above the example.
    await writeFile(join(root, 'vitest.config.ts'), `throw new Error('This is not the example.');`);
    const directory = join(root, 'examples/fastify');
    await cp(example, directory, {
      recursive: true,
      filter: (path) => !/(node_modules|package-lock\.json|\.tgz|_trunkline\.sql)$/.test(path),
    });
    const { stdout } = await runShell(install.replace('../..', `'${packageDirectory}'`), root, {
      NO_COLOR: '1',
    });
    expect(stdout).toMatch(/Tests +2 passed \(2\)/);

    function start(commands: string, port: string) {
      // The last command replaces the shell, so that it gets the signals.
      const program = startProgram('sh', ['-ec', commands.replace(/.*\n$/, 'exec $&')], {
        cwd: directory,
        environment: { HOST: undefined, PORT: port, AWS_EC2_METADATA_DISABLED: 'true' },
      });
      // npm passes SIGTERM on to its script, which SIGKILL would leave running.
      const stop = () => {
        program.child.kill('SIGTERM');
        return program.ended;
      };
      onTestFinished(async () => void (await stop()));
      return { ...program, stop };
    }

    const server = start(serve.replace(/postgresql:\S+/, `'${database.url}'`), '0');
    const listening = /Listening on http:\/\/127\.0\.0\.1:(\d+)\s/;
    await expect.poll(server.output, patiently).toMatch(listening);
    const port = listening.exec(server.output())?.[1] ?? '';
    const answered = await runShell(requests.replaceAll(':3000', `:${port}`), directory);
    expect(answered.stdout).toBe(responses.replaceAll('\n', ''));

    const consumer = start(consume, port);
    await expect.poll(consumer.output, patiently).toContain('Shipping order 1\n');
    await expect
      .poll(async () => (await database.pool.query('table trunkline.queue_messages')).rows)
      .toEqual([]);
    await consumer.stop();
    expect(await server.stop(), server.output()).toBe(0);
  },
  600_000,
);
