import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { packageDirectory } from '../../src/config/package.ts';
import { releasesDirectory } from './releases.ts';

/** The file has the format of sha256sum. */
const released = readFileSync(join(releasesDirectory, 'migrations.sha256'), 'utf8')
  .trim()
  .split('\n')
  .map((line) => {
    const [checksum = '', file = ''] = line.split('  ');
    return { checksum, file };
  });

it('keeps every released migration byte for byte', () => {
  const current = released.map(({ file }) => {
    const content = readFileSync(join(packageDirectory, file));
    return { checksum: createHash('sha256').update(content).digest('hex'), file };
  });
  expect(current).toEqual(released);
});
