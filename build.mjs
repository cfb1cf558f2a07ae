/**
 * Compiles the package: dist/ with the pages of the console and the SQL script, and library/dist/ for CommonJS. Further
 * projects, such as bench, are arguments.
 *
 * npm runs `build.mjs prepare` after an install in a clone, and so for a dependency from git. It does nothing where the
 * compiler is not installed, as with `npm ci --omit=dev`.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, openSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';

/** Where the compiler writes, and the folder of what it compiles. */
const outputs = { dist: 'src', 'library/dist': 'src', 'bench/dist': '.' };

/** The compiler leaves what it made of a source that is gone. */
function removeLeftovers() {
  for (const [output, sources] of Object.entries(outputs)) {
    const files = existsSync(output) ? readdirSync(output, { recursive: true }) : [];
    for (const file of files) {
      const [, name] = /^(.+?)(?:\.d\.ts|\.js(?:\.map)?)$/.exec(file) ?? [];
      if (
        name !== undefined &&
        !file.startsWith('pages') &&
        !existsSync(join(sources, `${name}.ts`))
      ) {
        rmSync(join(output, file));
      }
    }
  }
}

const [, , ...projects] = process.argv;
const isPrepare = projects[0] === 'prepare';
if (!isPrepare || existsSync('node_modules/typescript')) {
  removeLeftovers();
  const { build } = await import('vite');
  await build({ root: 'console', logLevel: 'warn' });
  await build({ logLevel: 'warn' });
  execFileSync(process.execPath, ['dist/cli/main.js', 'sql'], {
    stdio: ['ignore', openSync('dist/trunkline.sql', 'w'), 'inherit'],
  });
  // In this process, which the compiler replaces where Node.js can do that. So a signal ends both.
  process.argv.splice(
    2,
    Infinity,
    '--build',
    'tsconfig.build.json',
    'library',
    ...(isPrepare ? [] : projects),
  );
  await import(
    import.meta.resolve('typescript/package.json').replace('package.json', 'lib/tsc.js')
  );
}
