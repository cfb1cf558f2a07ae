import { join } from 'node:path';
import { isRunnable } from './programs.ts';
import { toolsDirectory } from './tools.ts';

/** The main environment that `.ci/run` creates, the Python on the path, Debian's, and the other environments. */
const pythons = [
  join(toolsDirectory, 'python/bin/python'),
  'python3',
  '/usr/bin/python3',
  join(toolsDirectory, 'python-async/bin/python'),
  join(toolsDirectory, 'python-peers/bin/python'),
];

/** Returns the first Python that can import these modules, which are separated by commas. */
export function pythonWith(modules: string): string | undefined {
  return pythons.find((python) => isRunnable(python, '-c', `import ${modules}`));
}
