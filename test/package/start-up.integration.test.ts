import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const dataUrl = (text: string) => `data:text/javascript,${encodeURIComponent(text)}`;
const hook = dataUrl(`import { writeSync } from 'node:fs';
  export function load(url, context, next) {
    if (url.startsWith('file:')) writeSync(2, 'module\\n');
    return next(url, context);
  }`);
const register = dataUrl(
  `import { register } from 'node:module'; register(${JSON.stringify(hook)});`,
);

it.each([
  [['dist/cli/main.js', '--version']],
  [['--input-type=module', '--eval', `import 'trunkline/migrate'`]],
  [['--input-type=module', '--eval', `import 'trunkline/testing'`]],
])('loads fewer than 80 ES modules for %j', async (words) => {
  const { stderr } = await promisify(execFile)(process.execPath, ['--import', register, ...words]);
  const count = stderr.match(/^module$/gm)?.length;
  expect(count).toBeGreaterThan(0);
  expect(count).toBeLessThan(80);
});
