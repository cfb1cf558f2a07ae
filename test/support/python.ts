import { resolve } from 'node:path';
import { isRunnable } from './programs.ts';

/** The main environment that `.ci/run` creates, the Python on the path, Debian's, and the environment for aioboto3. */
const pythons = [
  resolve(import.meta.dirname, '../../node_modules/.cache/python/bin/python'),
  'python3',
  '/usr/bin/python3',
  resolve(import.meta.dirname, '../../node_modules/.cache/python-async/bin/python'),
];

/** Returns the first Python that can import these modules, which are separated by commas. */
export function pythonWith(modules: string): string | undefined {
  return pythons.find((python) => isRunnable(python, '-c', `import ${modules}`));
}
