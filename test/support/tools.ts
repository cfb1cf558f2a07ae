import { homedir } from 'node:os';
import { join } from 'node:path';

/** The directory in which `.ci/run` installs the programs and SDKs that the system lacks. */
export const toolsDirectory = join(
  process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'),
  'trunkline-ci',
);
