import { expect, it } from 'vitest';
import { version } from '../../src/config/package.ts';
import { runCommand, useCompiledServer } from '../support/compiled-server.ts';

const compiled = useCompiledServer();

/** A server that tries to start fails at once on this setting. */
const settings = { PORT: 'none' };
const runMain = (words: string) =>
  runCommand({ ...compiled, command: compiled.main }, words.split(' '), settings);

it.each([
  ['--help', 'Usage: '],
  ['serve --help', 'Usage: '],
  ['-h', 'Usage: '],
  ['help', 'Usage: '],
  ['--version', version],
])('answers %s without starting a server', async (words, expected) => {
  expect(await runMain(words)).toEqual({
    output: expect.stringContaining(expected),
    errors: '',
    exitCode: 0,
  });
});

it('starts despite other arguments, and says that it ignores them', async () => {
  const started = { output: expect.stringContaining('PORT'), errors: '', exitCode: 1 };
  expect(await runMain('-h 127.0.0.1')).toEqual({
    ...started,
    errors: expect.stringContaining('ignores its arguments'),
  });
  expect(await runMain('serve')).toEqual(started);
  expect(await runCommand(compiled, ['serve', '--port', 'none'], {})).toEqual(started);
});
