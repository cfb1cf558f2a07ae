import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { createProject, runShell, timeout, useClone } from './projects.ts';

const clone = useClone();
const { pool, url } = useDatabase({ isMigrated: false });

const settings = `export default { output: 'standalone', serverExternalPackages: ['trunkline-library'] };`;

const route = `import { migrate } from 'trunkline-library/migrate';
export const POST = () => migrate(process.env.DATABASE_URL);`;

it('migrates with only the files that Next.js deploys', { timeout }, async () => {
  const project = await createProject();
  await mkdir(join(project, 'app'));
  await writeFile(join(project, 'app/route.js'), route);
  await writeFile(join(project, 'next.config.mjs'), settings);
  const run = (commands: string) =>
    runShell(commands, project, {
      CLONE: clone.directory,
      DATABASE_URL: url,
      NEXT_TELEMETRY_DISABLED: '1',
    });
  await run('npm install "./$(npm pack --silent "$CLONE/library")" pg next@16 react react-dom');

  // Each bundler has a file tracer of its own.
  for (const bundler of ['turbopack', 'webpack']) {
    await run(`npx --no-install next build --${bundler}
      cd .next/standalone
      node --eval "require('trunkline-library/migrate').migrate(process.env.DATABASE_URL)"`);
    expect((await pool.query('select from trunkline.schema_version')).rowCount, bundler).toBe(1);
    await pool.query('drop schema trunkline cascade');
  }
});
