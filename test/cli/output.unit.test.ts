import { afterEach, expect, it, vi } from 'vitest';
import { describeChange } from '../../src/admin/declared-queues/apply.ts';
import { remark, report, styled, table } from '../../src/cli/terminal/output.ts';

const stored = 'a\x1b[2J\x9b\r\x7f\u202e👩‍💻é';
const shown = 'a\\u001b[2J\\u009b\\r\\u007f\\u202e👩‍💻é';

afterEach(() => {
  vi.unstubAllGlobals();
  vi.unstubAllEnvs();
});

function printed(print: () => void): string {
  let output = '';
  const terminal = {
    isTTY: true,
    hasColors: () => true,
    write: (text: string) => (output += text),
  };
  vi.stubEnv('FORCE_COLOR', '1');
  vi.stubGlobal('process', { ...process, stdout: terminal, stderr: terminal });
  print();
  vi.unstubAllGlobals();
  return output;
}

it('escapes control characters in results and remarks, but keeps line breaks', () => {
  expect(printed(() => report(false, null, `${stored}\nb`))).toBe(`${shown}\nb\n`);
  expect(printed(() => remark(stored))).toBe(`${shown}\n`);
});

it('keeps its own styles, and no others', () => {
  expect(printed(() => report(false, null, `${styled('bold', stored)}\x1b[1m`))).toBe(
    `\x1b[1m${shown}\x1b[22m\\u001b[1m\n`,
  );
});

it('prints JSON that parses to the stored text', () => {
  expect(JSON.parse(printed(() => report(true, { stored }, '')))).toEqual({ stored });
});

it('keeps a cell and a changed value on one line', () => {
  expect(table(['name', 'n'], [['a\nbcd', 'x']]).split('\n')).toEqual(['name    n', 'a\\nbcd  x']);
  const attributes = [{ name: 'DisplayName', before: 'a\n+ forged', after: 'b' }];
  expect(describeChange({ name: 't', isNew: false, attributes, tags: [] })).toBe(
    '~ t\n    DisplayName: a\\n+ forged → b',
  );
});
