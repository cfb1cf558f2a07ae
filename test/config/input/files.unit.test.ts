import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { readQueuesFile } from '../../../src/admin/declared-queues/queues-file.ts';
import { identityPolicy } from '../../../src/cli/keys.ts';
import { readConfig } from '../../../src/config/config.ts';
import { ignoredDotenvNotice } from '../../../src/config/input/dotenv.ts';
import { readAsciiFile } from '../../../src/config/input/text.ts';
import { encodings } from './encodings.ts';

function fileOf(content: string | Buffer): string {
  const directory = mkdtempSync(join(tmpdir(), 'trunkline-test-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'file'), content);
  return join(directory, 'file');
}

const readPolicy = (policy: string): string => identityPolicy({ policy }, '000000000000');
const url = 'postgresql://user:secret@127.0.0.1/app';

it.each(encodings)('reads every kind of file in %s', (_name, encode) => {
  const file = (text: string): string => fileOf(encode(text));
  expect(readQueuesFile(file('\nqueues:\n  a:\n    tags: { b: 5 € }\n\n')).queues).toMatchObject([
    { name: 'a', tags: { b: '5 €' } },
  ]);
  expect(readPolicy(file('{\n"Id": "ü"}'))).toBe('{\n"Id": "ü"}');
  expect(readAsciiFile(file('a\nb\n'))).toBe('a\nb\n');
  expect(readConfig({ DATABASE_URL_FILE: file(`${url}\n\n`) }).databaseUrl).toBe(url);
  const TRUNKLINE_DATABASES_FILE = file(` a: ${url}\n b: { url: '${url}2', queues: [007] }\n`);
  expect(readConfig({ TRUNKLINE_DATABASES_FILE }).databases).toMatchObject([
    { name: 'a' },
    { queuePatterns: ['007'] },
  ]);
  expect(ignoredDotenvNotice({}, file(`A=1\nexport DATABASE_URL="${url}"`))).toMatch(
    /^[^@]* sets DATABASE_URL[^@]*$/,
  );
});

describe('a queues file', () => {
  it('keeps names, IDs and tags as typed', () => {
    const {
      queues: [queue],
    } = readQueuesFile(
      fileOf(`queues:
      007:
        tags: { 01: 1.10, b: 00420, c: 12e4567, d: , e: "", f: True }
        attributes:
          DelaySeconds: 5.0
          RedrivePolicy: { deadLetterTargetArn: 008, maxReceiveCount: 5 }
          Policy: { AWS: [012345678901] }
      7: {}`),
    );
    expect(queue).toMatchObject({
      name: '007',
      tags: { '01': '1.10', b: '00420', c: '12e4567', d: '', e: '', f: 'True' },
      attributes: {
        DelaySeconds: 5,
        RedrivePolicy: { deadLetterTargetArn: '008', maxReceiveCount: 5 },
        Policy: { AWS: ['012345678901'] },
      },
    });
  });

  it('resolves merge keys, and aliases that many queues share', () => {
    const copies = Array.from({ length: 500 }, (_, index) => `q${index}: *q`);
    const { queues } = readQueuesFile(
      fileOf(`x-tags: [&one { a: 1, b: 1 }, &two { b: 2, c: 2 }]
queues: { q: &q { tags: { a: 0, <<: [*one, *two] } }, ${copies} }\n---\n`),
    );
    expect(queues[500]?.tags).toEqual({ a: '0', b: '1', c: '2' });
  });

  const chain = (length: number, width: number): string =>
    [
      '- &a0 x',
      ...Array.from({ length }, (_, index) => `- &a${index + 1} [${`*a${index}, `.repeat(width)}]`),
    ].join('\n');

  it.each([
    ['file:2: This is not UTF-8', Buffer.from('queues:\n  müller: {}\n', 'latin1')],
    ['without a byte order mark', Buffer.from('queues: {}', 'utf16le')],
    ['file:2: This alias refers to a value that contains it', 'queues:\n  a: &a { b: *a }'],
    ['file:1: This alias has no anchor', 'queues: *a'],
    ['file:8: Aliases expand beyond', chain(9, 9)],
    ['file:33: Nesting exceeds', chain(40, 1)],
    ['file:1: Nesting exceeds', '['.repeat(100_000)],
    ['limit of 8 MiB', '#'.repeat(9_000_000)],
    ['file:1: The tag b must be a string', 'queues: { a: { tags: { b: [c: d] } } }'],
    ['file:1: Unresolved tag', 'queues: { a: { tags: { b: !Ref c } } }'],
    ['file:3: Only one YAML document', 'queues: {}\n---\nqueues: {}'],
    ['limit of 300000 lines', '\n'.repeat(300_001)],
    ['file:1: Remove the Markdown', '```yaml\nqueues: {}\n```'],
    ['file:2: Replace the no-break space', 'queues:\n  a:\u00A0b\n  c: {}'],
    ['file:1: An escape sequence', 'queues: { "\\ud800": {} }'],
    ['trunkline copy', 'queues {\n  orders { delay = 5 seconds }\n}'],
  ])('is refused: %s', (message, content) => {
    expect(() => readQueuesFile(fileOf(content))).toThrow(message);
  });
});

it.each([
  ['{\n"a": [1,\n]}', 'file:2: Invalid JSON at column 8: trailing comma'],
  ['{\n"a": 1,}', 'file:2: Invalid JSON at column 7: trailing comma'],
  ['{\n"a": True}', 'file:2: Invalid JSON at column 6: unexpected character "T"'],
  ['{"a":\n', 'file:1: Invalid JSON at column 6: unexpected end'],
])('locates the error in the policy %j', (text, message) => {
  expect(() => readPolicy(fileOf(text))).toThrow(message);
});

it.each([
  ['DATABASE_URL_FILE', `${url}\nproduction`, 'file:2: The file must contain only the value'],
  ['TRUNKLINE_DATABASES_FILE', `\na:\n  url: ${url}\n  queue: []`, 'file:4: a: queue: unknown key'],
  ['TRUNKLINE_DATABASES_FILE', `a: |${url}`, 'file:1: '],
])('locates an error in %s without quoting the password', (name, text, message) => {
  const read = (): unknown => readConfig({ [name]: fileOf(text) });
  expect(read).toThrow(message);
  expect(read).not.toThrow('secret');
});

it('says nothing about a .env file that makes no difference', () => {
  expect(
    ignoredDotenvNotice({}, fileOf(`# DATABASE_URL=${url}\nDATABASE_URL=\nA=1`)),
  ).toBeUndefined();
  expect(ignoredDotenvNotice({ DATABASE_URL: url }, fileOf(`DATABASE_URL=${url}`))).toBeUndefined();
});

it('accepts booleans and choices in any case', () => {
  expect(
    readConfig({
      HOST: '0.0.0.0',
      TRUNKLINE_ALLOW_ANONYMOUS: 'True',
      LOG_LEVEL: 'WARN',
      TRUNKLINE_CONSOLE: 'Off',
    }),
  ).toMatchObject({ access: { isOpenWithoutKeys: true }, logLevel: 'warn', console: 'off' });
});
