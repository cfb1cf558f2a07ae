import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/config/package.ts';
import { runCommand, runServerProcess, useCompiledServer } from '../support/compiled-server.ts';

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

it('takes an empty --port as unset, like an empty PORT', async () => {
  const { output } = await runCommand(compiled, ['serve', '--port', ''], {
    ...settings,
    TRUNKLINE_WORKERS: 'none',
  });
  expect(output).toContain('TRUNKLINE_WORKERS');
  expect(output).not.toContain('PORT');
});

it.each(['main', 'command'] as const)('refuses an older Node.js in the %s file', async (file) => {
  const pretend = `Object.defineProperty(process.versions, 'node', { value: '24.1.0' })`;
  const NODE_OPTIONS = `--import "data:text/javascript,${pretend}"`;
  const program = { ...compiled, command: compiled[file] };
  expect(await runCommand(program, [], { ...settings, NODE_OPTIONS })).toEqual({
    output: '',
    errors: 'Trunkline needs Node.js 26 or later, but this is 24.1.0.\n',
    exitCode: 1,
  });
});

it('refuses to listen beyond loopback without a key', async () => {
  // The port is taken, so that a server without this check fails too, and exposes nothing.
  const holder = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void holder.close());
  await once(holder, 'listening');
  const PORT = String((holder.address() as AddressInfo).port);
  expect(await runServerProcess(compiled, { HOST: '0.0.0.0', PORT })).toEqual({
    output: expect.stringContaining('there is no key that could sign requests'),
    exitCode: 1,
  });
});
