import { execFile } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { useDatabase } from '../support/database.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable } from '../support/programs.ts';
import { useServer } from '../support/server.ts';

const documentedEndpoint = 'http://127.0.0.1:9324';
const endOfBlock = '--- end of block ---';

const hasAwsCli = prerequisite('the AWS CLI', isRunnable('aws', '--version'));
const hasCurl = prerequisite('curl', isRunnable('curl', '--version'));
const hasPsql = prerequisite('psql', isRunnable('psql', '--version'));

async function readBlocks(page: string, heading: string, language: string): Promise<string[]> {
  const text = await readFile(resolve(import.meta.dirname, '../..', page), 'utf8');
  const section = text.split(`\n## ${heading}\n`)[1]?.split('\n## ')[0] ?? '';
  return [...section.matchAll(/^```(\w+)\n(.*?)^```$/gms)]
    .filter((match) => match[1] === language)
    .map((match) => match[2] ?? '');
}

/** Runs the blocks in one shell, as if pasted, and returns the output of each. */
async function runBlocks(blocks: string[], endpoint: string, directory: string): Promise<string[]> {
  const script = [
    'set -euo pipefail',
    ...blocks.map(
      (block) => `${block.replaceAll(documentedEndpoint, endpoint)}echo '${endOfBlock}'`,
    ),
  ].join('\n');
  const { stdout } = await promisify(execFile)('bash', ['-c', script], {
    cwd: directory,
    timeout: 300_000,
    env: {
      ...process.env,
      // Settings of the person who runs the tests must not change what the CLI prints.
      AWS_CONFIG_FILE: join(directory, 'no-config'),
      AWS_SHARED_CREDENTIALS_FILE: join(directory, 'no-credentials'),
      AWS_PROFILE: undefined,
      AWS_DEFAULT_OUTPUT: 'json',
      AWS_PAGER: '',
      AWS_EC2_METADATA_DISABLED: 'true',
      DATABASE_URL: undefined,
      PSQLRC: join(directory, 'no-psqlrc'),
      LC_ALL: 'C',
    },
  });
  return stdout.split(`${endOfBlock}\n`);
}

/** Creates a directory that looks like a clone in which a server is running. */
async function createClone(databaseUrl: string): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-clone-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await mkdir(join(directory, '.trunkline'));
  await writeFile(join(directory, '.trunkline/connection-url'), databaseUrl);
  return directory;
}

const trimLines = (text: string): string => text.replace(/\s+$/gm, '');

describe.runIf(hasAwsCli && hasPsql)('README.md', () => {
  const database = useDatabase();
  const server = useServer(database);

  it('stores the order and prints the output that it shows', async () => {
    const directory = await createClone(database.url);

    const read = (language: string) => readBlocks('README.md', 'Example', language);
    const [, received = '', backlog = ''] = await runBlocks(
      await read('sh'),
      server.url,
      directory,
    );

    const shown = await read('text');
    expect([received, backlog].map(trimLines)).toEqual(shown.map(trimLines));
    const { rows } = await database.pool.query('select * from public.orders');
    expect(rows).toEqual([{ id: 1, customer: 'Ada' }]);
  }, 300_000);
});

/** Parses a response that a page shows, and accepts any value for the members that are random. */
function shownResponse(text: string): unknown {
  return JSON.parse(text, (name, value) =>
    ['MessageId', 'ReceiptHandle'].includes(name) ? expect.any(String) : value,
  );
}

describe('The manual', () => {
  const database = useDatabase();
  const server = useServer(database);

  it.runIf(hasAwsCli && hasPsql)(
    'gets started with a transaction, a receive and a delete over HTTP, and the backlog',
    async () => {
      const headings = [
        'Send in a transaction',
        'Receive and delete over HTTP',
        'Query the backlog',
      ];
      const read = async (language: string): Promise<string[]> =>
        (
          await Promise.all(
            headings.map((heading) => readBlocks('docs/getting-started.md', heading, language)),
          )
        ).flat();
      const blocks = await read('sh');
      expect(blocks).toHaveLength(10);

      const outputs = await runBlocks(blocks, server.url, await createClone(database.url));

      const outputOf = (command: string): string =>
        outputs[blocks.findIndex((block) => block.includes(command))] ?? '';
      expect(['queue_messages', 'queue_backlog'].map(outputOf).map(trimLines)).toEqual(
        (await read('text')).map(trimLines),
      );
      expect([JSON.parse(outputOf('receive-message'))]).toEqual(
        (await read('json')).map(shownResponse),
      );
      expect(JSON.parse(outputOf('get-queue-attributes'))).toEqual({
        Attributes: {
          ApproximateNumberOfMessages: '0',
          ApproximateNumberOfMessagesNotVisible: '1',
        },
      });
      const { rows } = await database.pool.query('select file from public.photos');
      expect(rows).toEqual([{ file: 'photo.jpg' }]);
    },
    300_000,
  );

  it.runIf(hasCurl)('sends, receives and deletes with curl', async () => {
    const read = (language: string) =>
      readBlocks('docs/reference/http-api.md', 'Send, receive and delete', language);

    const outputs = await runBlocks(await read('sh'), server.url, await createClone(database.url));

    const responses = outputs
      .slice(0, 3)
      .map((output) => JSON.parse(output.replace(server.url, documentedEndpoint)));
    expect(responses).toEqual((await read('json')).map(shownResponse));
    expect(outputs[3]).toBe('\n');
    const { rowCount } = await database.pool.query(
      `select from trunkline.queue_messages where queue_name = 'notes'`,
    );
    expect(rowCount).toBe(0);
  });
});
