import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageDirectory } from './package.ts';

/** The version in package.json. */
export const version: string = String(
  JSON.parse(readFileSync(join(packageDirectory, 'package.json'), 'utf8')).version,
);
